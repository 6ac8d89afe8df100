import Foundation

/// Inspects the processes that the test process has started.
package enum ChildProcesses {
    /// Returns whether a signal has stopped all threads of a child process. Never reaps the child.
    package static func isStopped(_ identifier: Int32) -> Bool {
        var information = siginfo_t()
        let result = waitid(P_PID, id_t(identifier), &information, WSTOPPED | WNOHANG | WNOWAIT)
        return result == 0 && information.si_signo == SIGCHLD
    }
}
