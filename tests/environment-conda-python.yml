# conda-forge's Python, in which the engines tier tries the package. It is built for an old glibc, so it lacks some
# functions of Debian's Python.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - python 3.14.*
  - dask-core
  - distributed
  - pandas
  - pyarrow
  - scikit-learn
