import FlotillaClient
import FlotillaMachine
import Foundation
import Halls
import ThreeNodes

/// `codecs [IN-FLIGHT [SECONDS]]` measures the commands per second of three local nodes. The benchmark alternates between
/// a state machine with handwritten codecs and the same state machine with `Codable`.
@main struct Codecs {
    static let rounds = 5

    static func main() async throws {
        let numbers = CommandLine.arguments.dropFirst().map { Int($0) ?? 0 }
        guard numbers.count <= 2, numbers.allSatisfy({ $0 > 0 }) else {
            print("usage: codecs [IN-FLIGHT [SECONDS]]")
            exit(2)
        }
        let (inFlight, seconds) = (numbers.first ?? 64, numbers.dropFirst().first ?? 3)
        let ratio = try await ThreeNodes.run(in: ".bench/codecs-\(ProcessInfo.processInfo.processIdentifier)") {
            nodes in
            let byHand = try await nodes.start("by-hand", of: HallByHand.self)
            let codable = try await nodes.start("codable", of: CodableHall.self)
            var ratios: [Double] = []
            print("\(inFlight) in flight     by hand     Codable     ratio")
            // The first round warms up, and does not count.
            for round in 0...rounds {
                let first = try await rate(of: byHand, inFlight, seconds) { .take("seat \($0 % 10_000)", by: "Anna") }
                let second = try await rate(of: codable, inFlight, seconds) { .take("seat \($0 % 10_000)", by: "Anna") }
                guard round > 0 else { continue }
                ratios.append(second / first)
                print(String(format: "round %d %19.0f %11.0f %9.2f", round, first, second, second / first))
            }
            return ratios.sorted()[rounds / 2]
        }
        print(String(format: "median: %.0f %%", ratio * 100))
    }

    /// Returns the commands per second, with `inFlight` concurrent commands.
    static func rate<Machine: StateMachine>(
        of cluster: ClusterClient<Machine>, _ inFlight: Int, _ seconds: Int,
        _ command: @escaping @Sendable (Int) -> Machine.Command
    ) async throws -> Double {
        let start = ContinuousClock.now
        let end = start + .seconds(seconds)
        let count = try await withThrowingTaskGroup(of: Int.self) { group in
            for worker in 0..<inFlight {
                group.addTask {
                    var done = 0
                    while ContinuousClock.now < end {
                        _ = try await cluster.process(command(worker + done * inFlight))
                        done += 1
                    }
                    return done
                }
            }
            return try await group.reduce(0, +)
        }
        return Double(count) / ((ContinuousClock.now - start) / Duration.seconds(1))
    }
}
