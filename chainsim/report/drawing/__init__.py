"""The colours, fonts, templates and image files that all pages and charts share."""
