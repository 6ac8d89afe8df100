/// Learns which entry an application's state machine is about to apply.
@usableFromInline
package protocol ApplyObserver: AnyObject, Sendable {
    func begin(_ index: LogIndex)
}
