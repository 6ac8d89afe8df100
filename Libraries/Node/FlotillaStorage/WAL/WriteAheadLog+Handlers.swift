extension WriteAheadLog {
    /// What the log asks of its owner. It calls the handlers on the thread that drives it.
    public struct Handlers {
        /// Called when records became durable or the status has changed.
        public var durable: ([DurableNotice], WALStatus) -> Void
        /// Called once, when the log has failed. No other handler is called after it.
        public var failure: (StorageError) -> Void
        /// Called when the log needs a file. After the delay, prepare it with a `WALFilePreparer`, then call
        /// `fileReady` or `preparationFailed`.
        public var prepare: (_ file: WantedFile, _ delayNanoseconds: UInt64) -> Void
        /// Called when released files are to be deleted. After the delay, delete them with a `WALFileRemover`, then
        /// call `filesRemoved` or `removalFailed`.
        public var remove: (_ sequences: [UInt64], _ delayNanoseconds: UInt64) -> Void
        /// Called when the disk has no space for a batch. Call `retry` after the delay. Without this handler, a full
        /// disk ends the log.
        public var retry: ((_ delayNanoseconds: UInt64) -> Void)?

        /// Handlers for everything that the log asks.
        public init(
            durable: @escaping ([DurableNotice], WALStatus) -> Void, failure: @escaping (StorageError) -> Void,
            prepare: @escaping (_ file: WantedFile, _ delayNanoseconds: UInt64) -> Void,
            remove: @escaping (_ sequences: [UInt64], _ delayNanoseconds: UInt64) -> Void,
            retry: ((_ delayNanoseconds: UInt64) -> Void)? = nil
        ) {
            self.durable = durable
            self.failure = failure
            self.prepare = prepare
            self.remove = remove
            self.retry = retry
        }

        /// Handlers whose `remove` ignores the delay. On a full disk, deleting a file can fail for a while, and the log
        /// asks for it again as soon as `removalFailed` is called: wait a second before that call.
        public init(
            durable: @escaping ([DurableNotice], WALStatus) -> Void, failure: @escaping (StorageError) -> Void,
            prepare: @escaping (_ file: WantedFile, _ delayNanoseconds: UInt64) -> Void,
            remove: @escaping (_ sequences: [UInt64]) -> Void
        ) {
            self.init(
                durable: durable, failure: failure, prepare: prepare,
                remove: { sequences, _ in remove(sequences) })
        }
    }
}
