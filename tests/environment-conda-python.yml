# conda-forge's Python, in which the engines tier tries the package. It is the newest version, and is built for an old
# glibc, so it lacks some functions.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python 3.15.*
  - dask-core
  - distributed
  - pandas
  - pyarrow
  - scikit-learn
