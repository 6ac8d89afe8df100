import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaText
import FlotillaWire
import NIOCore

/// Runs an import with three concurrent tasks: one reads records and submits puts, one retries puts, and one collects
/// the results.
struct Importer<Store: KeyStore>: Sendable {
    let store: Store
    let ledger: ImportLedger
    let errors: ControlOutput
    let source: any RecordSource

    func run() async {
        let pipeline = store.cluster.pipeline(openCommands: 4_096, openBytes: 16 << 20)
        let (repeats, again) = AsyncStream.makeStream(of: UInt64.self)
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                for await correlation in repeats {
                    guard let record = ledger.record(correlation) else { continue }
                    await put(record, correlation, pipeline)
                }
            }
            group.addTask {
                await read(into: pipeline)
                ledger.endOfFile()
                if ledger.isDone { pipeline.finish() }
            }
            await receiveResults(pipeline, again)
            again.finish()
        }
    }

    private func receiveResults(
        _ pipeline: AsyncPipeline<Store.Machine>, _ again: AsyncStream<UInt64>.Continuation
    ) async {
        var progress = Progress(errors)
        var reported = ContinuousClock.now
        for await batch in pipeline.notifications {
            for notification in batch.commands {
                let result = notification.result.map { store.meaning(of: $0.reply) }
                if ledger.note(notification.correlation, result) { again.yield(notification.correlation) }
            }
            if ledger.isDone { pipeline.finish() }
            let total = source.recordCount.map { " of \($0)" } ?? ""
            progress.show("\(ledger.counts.acknowledged)\(total) records")
            if !errors.isTerminal, reported.duration(to: .now) >= .seconds(1) {
                reported = .now
                errors.line("\(ledger.counts.acknowledged) acknowledged")
            }
        }
        progress.clear()
    }

    private func read(into pipeline: AsyncPipeline<Store.Machine>) async {
        do {
            try await source.forEachBatch { records in
                for record in records where ledger.failure == nil {
                    await put(record, ledger.begin(record), pipeline)
                }
                if let failure = ledger.failure { throw failure }
            }
        } catch {
            ledger.fail(ControlFailure(error))
        }
    }

    private func put(_ record: FileRecord, _ correlation: UInt64, _ pipeline: AsyncPipeline<Store.Machine>) async {
        do {
            let command = KeyValue.Command.put(KeyValue.Key(record.key), ByteBuffer(bytes: record.value), ifIndex: nil)
            try await pipeline.submit(store.command(for: command, seconds: nil), correlation: correlation)
        } catch {
            let failure = (error as? FlotillaError) ?? FlotillaError(.internalError, "\(error)")
            _ = ledger.note(correlation, .failure(failure))
        }
    }
}
