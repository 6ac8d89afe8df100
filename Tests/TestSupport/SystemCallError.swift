import Foundation

/// The error for a system call of a test that has just failed and set `errno`.
package struct SystemCallError: Error, CustomStringConvertible {
    package let description: String

    package init(_ call: String, code: Int32 = errno) {
        description = "\(call) failed: \(String(cString: strerror(code)))"
    }
}
