#pragma once

#include <boost/json/object.hpp>
#include <boost/json/value.hpp>
#include <span>
#include <string>

#include "sgd/learn/measures.hpp"

namespace hogwild::daemon {

/// A line of the table that train, node and watch print, below the heading if it `is_first`.
/// `row` is a point of /v1/training/history, and may also have `micro_f1`.
[[nodiscard]] std::string evaluation_text(const boost::json::value& row, bool is_numeric,
                                          bool is_first);

/// Measures as report.json has them; json_text() writes unknown ones as null. `of_model` are the
/// model's labels, ascending.
[[nodiscard]] boost::json::object measures_json(const sgd::Measures& measures,
                                                std::span<const float> of_model);

/// The same as lines of text, without the tables if there are many classes. Empty without rows.
/// `names` are the names of labels 1, 2, …, if there are any.
[[nodiscard]] std::string measures_text(const sgd::Measures& measures,
                                        std::span<const float> of_model,
                                        std::span<const std::string> names = {});

}  // namespace hogwild::daemon
