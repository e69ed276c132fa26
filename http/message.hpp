#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace hogwild::http {

/// Header fields in the order in which they came, names as they were spelled.
using Fields = std::vector<std::pair<std::string, std::string>>;

/// How many fields are called `name`, whatever the case.
[[nodiscard]] std::size_t count_fields(const Fields& fields, std::string_view name);
/// The value of the first field called `name`, whatever the case. The view lives as long as
/// `fields`.
[[nodiscard]] std::optional<std::string_view> find_field(const Fields& fields,
                                                         std::string_view name);

/// A request as it came off the wire; nothing in it is trusted or decoded.
struct Request {
  std::string method;
  std::string target;
  Fields headers;
  std::string body;
  unsigned minor_version = 1;  ///< Of HTTP/1.
};

/// Bytes shared with others who may still hold them, like an exported model.
using SharedBytes = std::shared_ptr<const std::string>;
/// Bytes of an answer: own, shared, or of a file that is read while it is sent.
using Body = std::variant<std::string, SharedBytes, std::filesystem::path>;

struct Response {
  unsigned status = 200;
  Fields headers;  ///< Without Content-Length, Connection and Date, which the server adds.
  Body body;
};

/// The answer that goes on for as long as the client listens: what happens, from
/// Server::publish(), and the status again and again.
struct EventStream {
  std::string last_event_id;  ///< The last event that the client has, or empty.
};

/// Gives the answer of a deferred request. Callable once, from any thread.
using Reply = std::move_only_function<void(Response)>;
/// Starts the work of a deferred request; the Reply may come during the call or later.
using Deferred = std::move_only_function<void(Reply)>;

inline constexpr std::string_view kJsonType = "application/json";
inline constexpr std::string_view kTextType = "text/plain";
inline constexpr std::string_view kCsvType = "text/csv";

/// An answer of media type `type` (text is given its character set), with what every answer
/// carries: it may be neither cached, nor taken for another type, nor framed or embedded by another
/// site.
[[nodiscard]] Response typed_response(unsigned status, std::string_view type, Body body);

/// Gives `response` the field `name`, in the place of one that it has.
void set_field(Response& response, std::string_view name, std::string value);

/// `response` with the entity tag `tag`; or 304 without a body where `if_none_match` names it.
[[nodiscard]] Response tagged(Response response, std::string_view tag,
                              std::optional<std::string_view> if_none_match);

/// An application/problem+json answer (RFC 9457) with the standard title of `status`, and with
/// `fields` in its header.
[[nodiscard]] Response problem(unsigned status, std::string_view detail, const Fields& fields = {});

/// 400: the parameter `name` must be `right`.
[[nodiscard]] Response bad_value(std::string_view name, std::string_view right);

/// Why a node does not do what was asked; its state is unchanged.
enum class RefusalKind {
  kInvalid = 400,      ///< The argument cannot be right.
  kNotFound = 404,     ///< There is no such thing.
  kConflict = 409,     ///< Not in this state of the node.
  kUnavailable = 503,  ///< Not now; a later attempt may succeed.
};

struct Refusal {
  RefusalKind kind = RefusalKind::kUnavailable;
  std::string detail;  ///< One sentence for people.
};

/// What the node's refusal looks like from outside.
[[nodiscard]] Response refused(const Refusal& refusal);

/// The standard phrase of a status code.
[[nodiscard]] std::string_view reason_phrase(unsigned status);

/// Chooses the type of `offered` (media types like "text/plain", best first) that suits an Accept
/// header best: the highest weight of the most specific range (RFC 9110, 12.5.1), and of equal ones
/// the first. If none fits, the first one. REQUIRES: offered is not empty.
[[nodiscard]] std::string_view preferred_type(std::string_view accept,
                                              std::span<const std::string_view> offered);

/// Whether an Accept-Encoding field ("gzip;q=0.5, *") takes `coding`: by name, else by "*"; a
/// weight of 0 refuses (RFC 9110, 12.5.3).
[[nodiscard]] bool accepts_coding(std::string_view accept_encoding, std::string_view coding);

/// Whether an If-None-Match field ("*", or a list of tags) names `tag`, by the weak comparison: a
/// leading W/ does not matter (RFC 9110, 13.1.2).
[[nodiscard]] bool names_tag(std::string_view if_none_match, std::string_view tag);

}  // namespace hogwild::http
