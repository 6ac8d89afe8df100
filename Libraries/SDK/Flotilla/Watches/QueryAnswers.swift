import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The answers to one query, as they change.
public struct QueryAnswers<Machine: StateMachine>: AsyncSequence, Sendable {
    fileprivate let cluster: ClusterClient<Machine>
    fileprivate let query: Machine.Query

    /// Waits for one answer after the other.
    public struct Iterator: AsyncIteratorProtocol, Sendable {
        fileprivate let query: Machine.Query
        fileprivate var poller: ClusterPoller<Machine>
        fileprivate var last: ByteBuffer?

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

    public func makeAsyncIterator() -> Iterator { Iterator(query: query, poller: ClusterPoller(of: cluster)) }
}

extension ClusterClient {
    /// The answer to a query now, and again whenever its bytes differ. It may skip answers, but never goes back in time.
    ///
    /// The sequence waits while the cluster is out of reach, and ends at a graceful shutdown. It throws if the cluster is
    /// deleted, the query is refused, or the task is cancelled.
    public func answers(to query: Machine.Query) -> QueryAnswers<Machine> { QueryAnswers(cluster: self, query: query) }
}
