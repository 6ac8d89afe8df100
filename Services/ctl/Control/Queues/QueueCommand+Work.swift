import ArgumentParser
import Flotilla
import FlotillaCommandLine
import Logging
import ServiceLifecycle

extension QueueCommand {
    struct Work: ControlCommand {
        static let configuration = CommandConfiguration(
            abstract: "Runs a command for each job, with the message on standard input.",
            usage: "flotilla queue work [<options>] -- <command> ...",
            discussion: """
                If the command exits with status 0, the job is settled. Otherwise, the job is delivered again after a \
                backoff, until it becomes a dead letter. A job can also run again after a crash or a long network \
                failure, so the command should be idempotent.

                The command gets the variables FLOTILLA_JOB_ID, FLOTILLA_JOB_DELIVERIES, FLOTILLA_JOB_GROUP and \
                FLOTILLA_JOB_ATTRIBUTES (a JSON object).

                After SIGINT, SIGTERM or SIGHUP, the worker finishes its running jobs and exits with status 0. A second \
                signal terminates these jobs. The worker exits with status 126 or 127 if it cannot run the command.
                """)

        @Argument(parsing: .postTerminator, help: "The command with its arguments, after '--'.") var command: [String]
        @Option(help: "The number of jobs that run at the same time.") var concurrency: Int = 1
        @Option(
            help: ArgumentHelp(
                "The time after which a job is terminated and fails (default: no limit).", valueName: "seconds"))
        var timeLimit: Double?
        @Option(help: ArgumentHelp("The maximum time between SIGTERM and SIGKILL.", valueName: "seconds"))
        var grace: Double = 10
        @Option(
            help: ArgumentHelp(
                "How long the jobs stay with this worker if it dies, 1 to 3600 (default: the nodes' session-lease-seconds).",
                valueName: "seconds"))
        var lease: Double?
        @Flag(help: "Exit when the queue has no ready, delayed or held messages. Dead letters may remain.")
        var untilEmpty = false
        @OptionGroup var global: GlobalOptions

        func validate() throws {
            guard !command.isEmpty else { throw ValidationError("There must be a command after '--'.") }
            guard (1...4_096).contains(concurrency) else {
                throw ValidationError("--concurrency \(concurrency): must be 1 to 4096")
            }
            try QueueCommand.check(seconds: timeLimit, of: "--time-limit")
            try QueueCommand.check(seconds: grace, of: "--grace")
            guard timeLimit != 0 else { throw ValidationError("--time-limit must be above 0") }
            guard (1...3_600).contains(lease ?? 1) else { throw ValidationError("--lease must be 1 to 3600 seconds") }
        }

        func execute(_ context: ControlContext) async throws {
            let logger = Logger(label: "flotilla") { _ in WarningPrinter(errors: context.errors) }
            let programs = JobPrograms(
                command, context, timeLimit: timeLimit.map { .seconds($0) }, grace: .seconds(grace))
            try programs.checkCommand()
            try await global.withQueue(context, { $0.logger = logger }) { queue in
                try queue.choose(lease: lease.map { .seconds($0) })
                let signals = try CaughtSignal.all(exitCode: ControlFailure.refused)
                let worker = Worker { try await queue.work(concurrency: concurrency) { try await programs.run($0) } }
                let service = ServiceGroupConfiguration.ServiceConfiguration(
                    service: worker, successTerminationBehavior: .gracefullyShutdownGroup)
                let services = ServiceGroup(
                    configuration: ServiceGroupConfiguration(services: [service], logger: logger))
                try await withThrowingTaskGroup(of: Void.self) { group in
                    group.addTask { await obey(signals, programs, context) }
                    if untilEmpty { group.addTask { try await stopWhenEmpty(queue, programs) } }
                    group.addTask { for await _ in programs.stopRequests { await services.triggerGracefulShutdown() } }
                    defer { group.cancelAll() }
                    try await services.run()
                }
            }
            if let failure = programs.failure { throw failure }
        }

        private func obey(
            _ signals: AsyncStream<CaughtSignal>, _ programs: JobPrograms, _ context: ControlContext
        ) async {
            var isFirst = true
            for await signal in signals {
                guard exchange(&isFirst, with: false) else {
                    programs.terminate(reporting: ProgramEnded(status: 128 + signal.number))
                    continue
                }
                programs.stop()
                guard programs.runningCount > 0 else { continue }
                context.errors.line(
                    "flotilla: waiting for \(programs.runningCount.counted("running job")); press Ctrl-C again to terminate"
                )
            }
        }

        private func stopWhenEmpty(_ queue: ClusterClient<Queue>, _ programs: JobPrograms) async throws {
            while true {
                // Keep asking after an error. The worker outlasts an outage, and reports any permanent error itself.
                if case .status(let status)? = try? await queue.query(.status),
                    status.ready + status.delayed + status.held == 0
                {
                    return programs.stop()
                }
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }
}

private struct Worker: Service {
    let work: @Sendable () async throws -> Void

    func run() async throws { try await work() }
}

/// Prints the client's warnings, which report failed jobs.
private struct WarningPrinter: LogHandler {
    let errors: ControlOutput
    var logLevel = Logger.Level.warning
    var metadata = Logger.Metadata()

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { errors.line("flotilla: \(event.message)") }
}
