"""Charts for ``run --vary``. They need Matplotlib, which the extra ``report`` installs."""
