"""A hook for MkDocs that gives the site the layout of the repository, so that the same links work in both."""

from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Move the files of docs/ into a folder of that name, and add the pages and source files from outside it."""
    root = Path(config.docs_dir).parent
    theme = [file for file in files if file.src_dir != config.docs_dir]
    paths = [f"docs/{file.src_uri}" for file in files if file not in theme and file.inclusion.is_included()]
    paths += config.extra["outside_pages"] + config.extra["linked_sources"]
    return Files([*theme, *(File(path, str(root), config.site_dir, config.use_directory_urls) for path in paths)])
