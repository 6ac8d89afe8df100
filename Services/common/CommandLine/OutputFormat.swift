import ArgumentParser

/// The format in which a command prints its results (`--output`).
package enum OutputFormat: String, ExpressibleByArgument, CaseIterable {
    case text
    case json
}
