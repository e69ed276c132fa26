#include <cstdio>
#include <utility>

#include "daemon/commands/commands.hpp"
#include "daemon/load/data_failure.hpp"
#include "daemon/load/read_retry.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/logging.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/secrets/http_token.hpp"
#include "daemon/serving/model_server.hpp"
#include "http/api/server_index.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {

int run_serve(const ServeOptions& options) {
  // SIGHUP would end the process until the server has installed its handler.
  set_sighup_blocked(true);
  const auto log = Logging::open(options.log);
  if (!log) return report_error("serve", log.error(), kUsage);

  auto model = read_with_retries([&] { return load_served_model(options); });
  if (!model) return report_error("serve", model.error().message(), to_exit_code(model.error()));

  warn_if_not_private(options.http_token_file, **log);
  warn_if_not_private(options.http_key, **log);
  if (!options.http_token_file.empty() || !options.http_key.empty()) protect_secrets();
  const auto token = read_token_option(options.http_token_file);
  if (!token) return report_error("serve", token.error(), kUsage);

  ModelServer server(options, std::move(*model), *token, **log);
  const auto url = server.listen();
  if (!url) {
    (*log)->drain();
    return report_error("serve", url.error(), kFailed);
  }
  set_sighup_blocked(false);

  if (options.log.format == LogFormat::kText) {
    const std::string greeting = http::format_server_greeting(server.model_summary(), *url);
    // Only the first line is wrapped, because the rest has a command to paste.
    std::string_view rest = greeting;
    print_prose(stdout, http::take_until(rest, '\n'));
    print_to(stdout, "{}", rest);
    std::fflush(stdout);
  }
  return server.run();
}

}  // namespace hogwild::daemon
