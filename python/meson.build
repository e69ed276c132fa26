# The package has no extension modules. It contains the program, so that it finds it wherever pip puts the package.
python = import('python').find_installation(pure: false)
install_subdir('hogwild', install_dir: python.get_install_dir(), exclude_directories: ['__pycache__', '_cluster/__pycache__'],
  install_tag: 'python-runtime')
program_directory = python.get_install_dir() / 'hogwild' / 'bin'
