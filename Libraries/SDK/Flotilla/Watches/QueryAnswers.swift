import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A sequence that yields a query's current result, and then a new result whenever the result changes.
public struct QueryAnswers<Machine: StateMachine>: AsyncSequence, Sendable {
    fileprivate let cluster: ClusterClient<Machine>
    fileprivate let query: Machine.Query

    /// An iterator over the results of a query.
    public struct Iterator: AsyncIteratorProtocol, Sendable {
        fileprivate let query: Machine.Query
        fileprivate var poller: ClusterPoller<Machine>
        fileprivate var last: ByteBuffer?

        /// Waits for a result that differs from the previous result. Returns `nil` at a graceful shutdown.
        public mutating func next() async throws -> Machine.Answer? {
            let result = try await untilGracefulShutdown { [self] in
                var copy = self
                return (answer: try await copy.nextAnswer(), iterator: copy)
            }
            if let result { self = result.iterator }
            return result?.answer
        }

        private mutating func nextAnswer() async throws -> Machine.Answer {
            while true {
                let answer = try await poller.askSharingTheWait(query)
                var bytes = ByteBuffer()
                answer.encode(into: &bytes)
                poller.note(hasNews: bytes != last)
                guard bytes != last else { continue }
                last = bytes
                return answer
            }
        }
    }

    /// Creates an iterator that starts with the current result.
    public func makeAsyncIterator() -> Iterator { Iterator(query: query, poller: ClusterPoller(of: cluster)) }
}

extension ClusterClient {
    /// Returns a sequence that yields a query's current result, and a new result whenever the encoded result changes.
    ///
    /// The sequence can skip results, but never yields an older result after a newer result. The sequence waits during
    /// an outage and finishes at a graceful shutdown. Iteration throws if the cluster is deleted, the query is rejected
    /// or the task is cancelled.
    public func answers(to query: Machine.Query) -> QueryAnswers<Machine> { QueryAnswers(cluster: self, query: query) }
}
