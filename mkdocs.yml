# The documentation as a site. See "Documentation" in CONTRIBUTING.md.
site_name: hogwild
site_description: Linear models on a cluster that you can change while it runs
site_dir: build/site
use_directory_urls: false # so that the pages also work without a server

hooks: [docs/site_layout.py]
exclude_docs: |
  site_layout.py
  __pycache__/
extra:
  outside_pages: [README.md, CHANGELOG.md, CONTRIBUTING.md, SECURITY.md, bench/README.md, daemon/README.md, http/README.md,
    membership/README.md, sgd/README.md, tests/README.md]
  linked_sources:
    - membership/swim.hpp
    - sgd/cluster/state/election.hpp
    - sgd/learn/kernels/sgd_loop.hpp
    - sgd/learn/workers/atomic_tiles.hpp
    - sgd/cluster/replica/replica.hpp

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.sections]

markdown_extensions:
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # GitHub's anchors
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format

nav:
  - Home: README.md
  - docs/README.md
  - Tutorials:
      - docs/tutorials/first-model.md
      - docs/tutorials/cluster.md
      - docs/examples/README.md
  - How-to guides:
      - docs/how-to/install.md
      - docs/how-to/better-model.md
      - docs/how-to/serving.md
      - docs/how-to/python.md
      - docs/how-to/daily.md
      - docs/how-to/corpus.md
      - docs/how-to/rcv1.md
      - docs/how-to/several-machines.md
      - docs/how-to/large.md
      - docs/how-to/clusters.md
      - docs/how-to/kubernetes.md
      - docs/how-to/monitoring.md
      - docs/how-to/troubleshooting.md
  - Reference:
      - docs/reference/options.md
      - docs/reference/configuration.md
      - docs/reference/data.md
      - docs/reference/learning.md
      - docs/reference/results.md
      - docs/reference/serving.md
      - docs/reference/python.md
      - docs/reference/operations.md
      - docs/reference/deployment.md
      - docs/reference/http.md
      - docs/reference/security.md
      - docs/reference/formats.md
      - docs/reference/compatibility.md
      - docs/performance.md
  - Internals:
      - docs/internals/architecture.md
      - sgd/README.md
      - membership/README.md
      - http/README.md
      - daemon/README.md
      - docs/internals/algorithm.md
      - docs/internals/protocol.md
      - docs/internals/membership.md
  - Project:
      - CHANGELOG.md
      - CONTRIBUTING.md
      - tests/README.md
      - bench/README.md
      - SECURITY.md
