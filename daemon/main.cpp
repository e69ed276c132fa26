// The tests link everything but this file, so it is compiled separately. Keep its includes light.

#include "daemon/commands/dispatch.hpp"

int main(int count, char** arguments) { return hogwild::daemon::run_program(count, arguments); }
