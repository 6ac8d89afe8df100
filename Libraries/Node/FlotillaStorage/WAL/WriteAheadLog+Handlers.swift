extension WriteAheadLog {
    /// The callbacks through which the write-ahead log reports to its owner and requests background work. The log calls
    /// the handlers on the thread that drives the log.
    package struct Handlers {
        /// Called when records became durable or the status has changed.
        package var durable: ([DurableNotice], WALStatus) -> Void
        /// Called once, when the log has failed. No other handler is called after it.
        package var failure: (StorageError) -> Void
        /// Called when the log needs a new file. After the delay, prepare the file with a `WALFilePreparer`, and then
        /// call `fileReady` or `preparationFailed`.
        package var prepare: (_ file: WantedFile, _ delayNanoseconds: UInt64) -> Void
        /// Called when files that the log no longer needs must be deleted. After the delay, delete the files with a
        /// `WALFileRemover`, and then call `filesRemoved` or `removalFailed`.
        package var remove: (_ sequences: [UInt64], _ delayNanoseconds: UInt64) -> Void
        /// Called when the disk has no space for a batch. Call `retry` after the delay. Without this handler, the log
        /// fails permanently if the disk has no space for a batch.
        package var retry: ((_ delayNanoseconds: UInt64) -> Void)?

        /// Creates the handlers from one closure per callback.
        package init(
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
    }
}
