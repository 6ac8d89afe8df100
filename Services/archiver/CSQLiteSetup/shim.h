#include <sqlite3.h>

/// Makes SQLite accept `file:` URIs, which some distributions disable by default. Must be called before any other
/// function of SQLite. Swift cannot call `sqlite3_config`, because the function is variadic.
static inline void flotilla_enable_sqlite_uris(void) { sqlite3_config(SQLITE_CONFIG_URI, 1); }
