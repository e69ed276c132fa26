#pragma once

#include "daemon/options/options.hpp"

namespace hogwild::daemon {

/// Each runs one command of the program to its end and returns the process's exit code. Results go
/// to standard output, errors to standard error.
int run_train(const Options& options);
int run_predict(const Options& options);
int run_data(const Options& options);
int run_client(Options options);
int run_watch(const Options& options);
int run_local(const Options& options);
int run_report(const Options& options);
int run_node(Options options);
int run_keygen(const Options& options);

/// run_watch() for nodes that this process has started with `options`.
int watch_local_nodes(Options options, std::vector<HostPort> nodes);

/// Follows the error of a client that finds no node.
inline constexpr const char* kNoNodeHint =
    "; no node answers there (give the address of its --http, which it prints at its start, with "
    "https:// if it has a certificate)";

/// The HTTP endpoint that a command without an address asks. Of the nodes at the usual ports of
/// this machine it is the first whose run is under way, else one that waits for a run, else one of
/// the newest run. If no node answers, it is the usual address.
[[nodiscard]] HostPort find_local_node();

}  // namespace hogwild::daemon
