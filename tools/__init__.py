"""The contributors' measuring tools, which wheels lack. ``tools/README.md`` lists them."""
