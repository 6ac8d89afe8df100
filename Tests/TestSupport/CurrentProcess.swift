import Foundation

/// Changes settings of the whole process, in a form that compiles on Linux and on macOS. Call these methods only in an
/// exit test, which has its own process.
package enum CurrentProcess {
    package typealias SignalHandler =
        @convention(c) (
            Int32, UnsafeMutablePointer<siginfo_t>?, UnsafeMutableRawPointer?
        ) -> Void

    /// Sets the soft and the hard limit of open files.
    package static func limitOpenFiles(to count: Int) throws {
        var limit = rlimit(rlim_cur: rlim_t(count), rlim_max: rlim_t(count))
        #if os(Linux)
            let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        #else
            let resource = RLIMIT_NOFILE
        #endif
        guard setrlimit(resource, &limit) == 0 else { throw SystemCallError("setrlimit") }
    }

    /// Installs a signal handler that receives the signal's `siginfo_t`.
    package static func handle(_ signal: Int32, with handler: SignalHandler) throws {
        var action = sigaction()
        action.sa_flags = SA_SIGINFO
        #if os(Linux)
            action.__sigaction_handler.sa_sigaction = handler
        #else
            action.__sigaction_u.__sa_sigaction = handler
        #endif
        guard sigaction(signal, &action, nil) == 0 else { throw SystemCallError("sigaction") }
    }
}
