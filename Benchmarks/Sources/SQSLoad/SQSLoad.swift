import Foundation
import NIOCore
import NIOPosix

/// Sends signed requests for the queue `jobs` to an SQS gateway, and prints a report in JSON.
///
/// Each connection has one request in flight. `send` sends single messages. `cycle` sends ten messages, receives up to
/// ten, and deletes those. An operation is a message that was sent or deleted.
@main struct SQSLoad {
    static func main() throws {
        let words = CommandLine.arguments
        guard words.count == 8, let port = Int(words[1]), ["send", "cycle"].contains(words[4]),
            let connections = Int(words[5]), let seconds = Double(words[6]), let bytes = Int(words[7])
        else { fail("usage: SQSLoad PORT KEY-ID SECRET send|cycle CONNECTIONS SECONDS BYTES") }
        let began = NIODeadline.now() + .seconds(1)
        let window = began..<began + .nanoseconds(Int64(seconds * 1e9))
        let signer = Signer(host: "127.0.0.1:\(port)", keyID: words[2], secret: words[3])
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        let results = try (0..<connections).map { _ in
            let result = loop.makePromise(of: Exchange.Tally.self)
            _ = try ClientBootstrap(group: loop).channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(
                        Exchange(signer, cycles: words[4] == "cycle", bodyBytes: bytes, window: window, result: result))
                }
            }.connect(host: "127.0.0.1", port: port).wait()
            return result.futureResult
        }.map { try $0.wait() }
        let (operations, latencies) = (results.reduce(0) { $0 + $1.operations }, results.flatMap(\.latencies).sorted())
        guard !latencies.isEmpty else { fail("no request was answered in time") }
        let shares = ["p50": 0.5, "p99": 0.99, "p999": 0.999, "max": 1]
        let report: [String: Any] = [
            "began": began.uptimeNanoseconds, "seconds": seconds, "operations": operations,
            "throughput": Double(operations) / seconds,
            "latency_ms": shares.mapValues { Double(latencies[Int($0 * Double(latencies.count - 1))]) / 1e6 },
        ]
        print(String(decoding: try JSONSerialization.data(withJSONObject: report), as: UTF8.self))
    }
}

func fail(_ message: String) -> Never {
    FileHandle.standardError.write(Data((message + "\n").utf8))
    exit(2)
}
