import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Answers the queries of applications' state machines. Their frames stay in `waitingWork` until they are answered, and
/// all ready frames of a member form one `QueryRun`.
extension Engine {
    /// Runs the member's ready queries on the spare thread, or asks for a worker thread.
    func answerReadyQueries(of server: HostedServer) {
        if usesWorkers(server), refusalOfAnswers(by: server) == nil {
            return workers.request(.queries, for: server.flow)
        }
        guard let queries = prepareQueries(of: server) else { return }
        _ = isolate(.query, of: server.uid, askedOn: { queries.currentFrame.link }) {
            [machine = server.machine, stopwatch] in
            queries.run(on: machine, for: TurnBudget.stepNanoseconds, stopwatch: stopwatch)
        }
        finish(queries, of: server)
    }

    /// Collects the member's ready queries, or returns `nil` if there are none.
    func prepareQueries(of server: HostedServer) -> QueryRun? {
        guard answerBudget.admitsAnswer(of: server.flow) else { return nil }
        let frames = waitingWork.readyFrames(of: server.flow, at: now).filter {
            mayEvaluate(&$0.queries, of: $0.ticket, answeredAt: $0.answeredAt, by: server, for: $0.link)
        }
        removeAnsweredFrames(of: server)
        return frames.isEmpty ? nil : QueryRun(frames, at: queryContext(of: server))
    }

    /// Sends the results of a run. The queries that the run has not reached stay queued.
    func finish(_ run: QueryRun, of server: HostedServer) {
        var (outcomes, bytes) = (run.outcomes[...], run.bytes)
        if !run.hasReturned {
            outcomes.append((.failed(nil), 0))
            output.events.append(.trapCaught(server.creation.id))
        }
        for frame in run.frames where !outcomes.isEmpty {
            frame.answeredAt = run.context.index
            answer(&frame.queries, of: frame.ticket, at: run.context, from: server, to: frame.link) { _, buffer in
                let (evaluation, length) = outcomes.removeFirst()
                bytes.withUnsafeReadableBytes { buffer.writeRaw(UnsafeRawBufferPointer(rebasing: $0[..<length])) }
                bytes.moveReaderIndex(forwardBy: length)
                return evaluation
            } isOver: {
                outcomes.isEmpty
            }
        }
        removeAnsweredFrames(of: server)
    }

    private func removeAnsweredFrames(of server: HostedServer) {
        waitingWork.removeAnsweredFrames(of: server.flow) { [answerBudget] in
            answerBudget.releaseRequest(of: $0.bytes, flow: server.flow)
        }
    }
}
