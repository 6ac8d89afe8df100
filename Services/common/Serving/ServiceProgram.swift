import ArgumentParser
import FlotillaSecurity
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle
import UnixSignals

/// The startup and shutdown code that the service executables share.
package enum ServiceProgram {
    /// The exit status for invalid usage. The systemd units do not restart a service that exits with this status.
    package static let usage: Int32 = 2
    /// When the service started. `ServiceSettings` reads the value first, so that the value is set at startup.
    static let startTime = Date.now

    /// Parses the process's arguments, runs the command, and exits the process with the resulting status.
    package static func main(_ program: any AsyncParsableCommand.Type) async -> Never {
        ignoreHangups()
        do {
            var command = try program.parseAsRoot()
            if var service = command as? any AsyncParsableCommand {
                try await service.run()
            } else {
                try command.run()
            }
            exit(0)
        } catch {
            let (text, status) = end(program, error)
            let output = status == 0 ? FileHandle.standardOutput : .standardError
            let prefix = status == 0 ? "" : LogDestination.standardError.prefix(for: .error)
            let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map { "\(prefix)\($0)\n" }
            // If this write fails, there is nowhere to report it.
            if !text.isEmpty { try? output.write(contentsOf: Data(lines.joined().utf8)) }
            exit(status)
        }
    }

    /// Ignores SIGHUP. Operators send that signal to reload certificates, which services do automatically, and systemd
    /// does not restart a service that SIGHUP has terminated. Call this function before any other startup work.
    package static func ignoreHangups() { signal(SIGHUP, SIG_IGN) }

    /// Throws if the certificates in `certsDirectory` can't be loaded. Without this check, a program that loads them
    /// only when it connects would fail after reporting that it is ready.
    package static func check(certsDirectory: String?) async throws(FlotillaError) {
        guard let certsDirectory else { return }
        do { _ = try await WatchedFiles.certificates(in: certsDirectory) } catch {
            throw FlotillaError(.invalidArgument, "certs-dir: \(error)")
        }
    }

    /// Combines a program's services into a service group. SIGTERM, SIGINT or a service that finishes shuts the group
    /// down gracefully, in reverse order. A service that throws cancels the other services.
    package static func group(
        of services: [any Service], under manager: ServiceManager, logger: Logger
    ) -> ServiceGroup {
        // Suppress the service group's log messages below the warning level, which are of no use to operators.
        var quiet = logger
        quiet.logLevel = max(logger.logLevel, .warning)
        return ServiceGroup(
            configuration: ServiceGroupConfiguration(
                services: (services + [manager]).map {
                    .init(
                        service: $0, successTerminationBehavior: .gracefullyShutdownGroup,
                        failureTerminationBehavior: .cancelGroup)
                },
                gracefulShutdownSignals: [.sigterm, .sigint], logger: quiet))
    }

    /// Returns the text and the exit status for an error. The parser reports a request for help as an error too.
    package static func end(_ program: any ParsableCommand.Type, _ error: any Error) -> (text: String, status: Int32) {
        let code = program.exitCode(for: error)
        return (program.fullMessage(for: error), code == .validationFailure ? usage : code.rawValue)
    }
}
