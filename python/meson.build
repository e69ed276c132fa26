# The package has no extension modules: it runs the program, which the wheel installs beside the interpreter.
python = import('python').find_installation(pure: true)
install_subdir('hogwild', install_dir: python.get_install_dir(), exclude_directories: '__pycache__',
  install_tag: 'python-runtime')
