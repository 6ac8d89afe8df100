import Glibc

// `pieces NAME COUNT` runs one microbenchmark COUNT times, so that a profiler can count its cost. Without arguments,
// the program lists the names of the benchmarks.

let pieces = entryPieces + framePieces + codecPieces + machinePieces + [coreStep] + logPieces + nodePieces

let arguments = CommandLine.arguments
if arguments.count == 1 {
    for piece in pieces { print(piece.name) }
} else if arguments.count == 3, let count = Int(arguments[2]), count > 0,
    let piece = pieces.first(where: { $0.name == arguments[1] })
{
    try piece.run(count)
} else {
    print("usage: pieces [NAME COUNT]")
    exit(2)
}
