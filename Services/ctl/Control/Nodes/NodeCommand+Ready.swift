import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaText
import FlotillaWire

extension NodeCommand {
    struct Ready: OperatorCommand {
        static let configuration = CommandConfiguration(
            abstract: "Checks whether a node has caught up since it started. Exits with 0 only if it has.",
            discussion: """
                A node is ready when it uses the data directory that the fleet expects, and is an up-to-date voter in \
                every cluster that depends on it. The node then stays ready until it restarts. Use this command before \
                you restart or replace the next node. In a readiness probe, add --working.
                """)

        @Argument(help: ArgumentHelp("The node to check (default: the node at the first endpoint).", valueName: "n1"))
        var node: String?
        @Flag(help: "Wait until the node is ready, up to --timeout (default: 15 minutes).") var wait = false
        @Flag(
            help: """
                Also require that the node is not isolated, and can store entries wherever its peers can. \
                FLOTILLA_READY_WORKING=true has the same effect.
                """)
        var working = false
        @OptionGroup var global: GlobalOptions

        /// The timeout of a single request to the node.
        private static let timeout = Duration.seconds(3)
        /// The default timeout of `--wait`. It exceeds the ten minutes that the fleet waits by default before it
        /// rebuilds a node with an empty data directory.
        private static let longestWait = Duration.seconds(900)

        func validate() throws {
            do { _ = try node.map { try NodeName($0) } } catch { throw ValidationError("\(error)") }
        }

        func execute(_ context: ControlContext) async throws {
            let name = try await global.node(ifGiven: node, context)
            let title = try name?.description ?? global.addresses(context)[0].description
            let end = ContinuousClock.now + (wait ? global.givenDuration ?? Self.longestWait : .zero)
            var obstacle = try await check(name, until: end, context)
            var told = ""
            while let reason = obstacle, .now < end {
                if exchange(&told, with: reason) != reason {
                    context.errors.line("flotilla: waiting for \(title): \(reason)")
                }
                // Poll until the node is ready.
                try await Task.sleep(for: .milliseconds(100))
                obstacle = try await check(name, until: end, context)
            }
            if global.output == .json {
                try context.json(ReadyView(node: title, ready: obstacle == nil, reason: obstacle))
            } else if obstacle == nil {
                context.output.line("\(title) is ready")
            }
            if let obstacle {
                throw ControlFailure(ControlFailure.refused, "\(title) is not ready: \(obstacle)", code: .checkFailed)
            }
        }

        /// Returns the reason why the node is not ready, or `nil` if it is ready. An unreachable node is reported as
        /// not ready before `end`, and causes an error afterwards.
        private func check(
            _ name: NodeName?, until end: ContinuousClock.Instant, _ context: ControlContext
        ) async throws -> String? {
            let time = wait ? min(Self.timeout, global.duration) : global.givenDuration ?? Self.timeout
            let mustWork = try working || Self.isWorkingRequired(by: context)
            do {
                return try await global.withClient(context, { $0.timeout = time }) { client in
                    try await client.waitUntilReady(name)
                    return mustWork ? try await Self.fault(of: name, client) : nil
                }
            } catch let error as FlotillaError {
                let isSilent = [.unreachable, .timeout, .outcomeUnknown, .shuttingDown].contains(error.code)
                guard error.code == .notUpToDate || isSilent && .now < end else { throw error }
                return error.message
            }
        }

        private static func isWorkingRequired(by context: ControlContext) throws -> Bool {
            let text = TypedText.word(context.environment["FLOTILLA_READY_WORKING"] ?? "")
            guard let value = text.isEmpty ? false : Bool(text) else {
                throw ControlFailure(ControlFailure.usage, "FLOTILLA_READY_WORKING: '\(text)' is not true or false")
            }
            return value
        }

        /// Returns a fault of the node that its peers do not share. Asks the peers only if there is a sign of a fault,
        /// because probes run often.
        private static func fault(of name: NodeName?, _ client: FlotillaClient) async throws -> String? {
            let node = try await client.observe(node: name)
            if let fault = NodeFault.find(in: node) { return fault }
            guard NodeFault.isSuspected(in: node) else { return nil }
            return NodeFault.find(of: node.node.name, in: ObservedFleet(try await client.observeReachableFleet()))
        }
    }
}

/// What `node ready` prints as JSON.
private struct ReadyView: Encodable {
    var node: String
    var ready: Bool
    var reason: String?
}
