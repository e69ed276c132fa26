#include "sgd/model/initial_model.hpp"

#include <string>
#include <utility>

namespace hogwild::sgd {

void code(Codec& codec, std::shared_ptr<const InitialModel>& initial) {
  std::string file = initial ? serialize_model(initial->model).value() : "";
  std::uint64_t max_weight = initial ? initial->max_weight : 0;
  codec.array(file, Codec::kAnySize);
  if (file.empty()) return;
  codec.fixed(max_weight);
  if (!codec.is_reading()) return;

  auto model = parse_model(file, {});
  codec.check([&] { return model.has_value(); });
  if (model) initial = std::make_shared<InitialModel>(InitialModel{std::move(*model), max_weight});
}

}  // namespace hogwild::sgd
