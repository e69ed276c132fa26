#pragma once

// daemon/node/services/ performs the I/O and the computation that a training run needs. The run
// (sgd::Run) is a pure state machine: it emits an event, Node passes the event to a service, and
// the service reports back through NodeContext::call_run().
//
//   DataLoader          loads the rows from local files, or downloads them from peers
//   Trainer             runs the worker threads, feeds them rows, and publishes their updates
//   Checkpointer        saves snapshots of the run in --state
//   TimelineRecorder    records the throughput of each member, and the changes of the cluster
//   CoordinatorMonitor  reports each change of the coordinator
//   RunResults          exports the model, writes the reports, and uploads them
//   WaitMonitor         explains and logs what the node is waiting for
//   ProgressMonitor     logs how far a long stage is
//
// In a typical run, DataLoader loads the rows, and the node creates or joins a run. Trainer works
// until the run stops, while Checkpointer saves the state periodically. Finally, RunResults writes
// the output, and the last checkpoint keeps the result.
//
// Call the services only on the network thread. They move slow work to other threads themselves.

#include "daemon/node/context/address_monitor.hpp"
#include "daemon/node/context/seeds.hpp"
#include "daemon/node/context/transport.hpp"
#include "daemon/node/services/checkpoints.hpp"
#include "daemon/node/services/coordinator_monitor.hpp"
#include "daemon/node/services/data_loader.hpp"
#include "daemon/node/services/progress_monitor.hpp"
#include "daemon/node/services/results.hpp"
#include "daemon/node/services/timeline_recorder.hpp"
#include "daemon/node/services/trainer.hpp"
#include "daemon/node/services/wait_monitor.hpp"

namespace hogwild::daemon {

/// The components of one node. Each may refer to the components before it.
struct NodeServices {
  NodeContext& context;
  Transport transport{context};
  SeedJoiner seeds{context, transport};
  AddressMonitor address_monitor{context, transport};
  DataLoader loader;
  ProgressMonitor progress_monitor{context, loader};
  Trainer trainer{context, transport};
  Checkpointer checkpointer{context};
  TimelineRecorder timeline{context};
  CoordinatorMonitor coordinator_monitor{context, timeline};
  RunResults results{context, timeline};
  WaitMonitor wait_monitor{context, seeds, loader, progress_monitor, results};
};

}  // namespace hogwild::daemon
