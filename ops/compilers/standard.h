// The headers of the C++ library that BoringSSL includes. ops/compilers/clang precompiles them.
#include <algorithm>
#include <array>
#include <atomic>
#include <iterator>
#include <memory>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
