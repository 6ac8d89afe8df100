import Flotilla
import FlotillaText
import NIOCore

/// Identifies one delivery of a message. Any gateway can read it.
struct ReceiptHandle: Equatable {
    let cluster: ClusterID
    let receipt: Queue.Receipt
    let deliveredAt: LeaderTime

    init(cluster: ClusterID, receipt: Queue.Receipt, deliveredAt: LeaderTime) {
        (self.cluster, self.receipt, self.deliveredAt) = (cluster, receipt, deliveredAt)
    }

    /// Parses a handle that must belong to `cluster`.
    init(_ text: String, of cluster: ClusterID) throws(SQSError) {
        var buffer = ByteBuffer(bytes: [UInt8](hexadecimal: text.utf8) ?? [])
        guard buffer.readableBytes == 40,
            let (high, low, id, count, time, sum) = buffer.readMultipleIntegers(
                as: (UInt64, UInt64, UInt64, UInt32, UInt64, UInt32).self),
            ClusterID(high: high, low: low) == cluster,
            sum == buffer.withVeryUnsafeBytes({ Checksum.crc32c(UnsafeRawBufferPointer(rebasing: $0[..<36])) })
        else {
            throw SQSError(
                .receiptHandleIsInvalid, "The input receipt handle \"\(quoting: text)\" is not a valid receipt handle.")
        }
        self.init(
            cluster: cluster, receipt: Queue.Receipt(id: id, count: count),
            deliveredAt: LeaderTime(nanosecondsSince1970: time))
    }

    /// The checksum keeps a mistyped handle from deleting another message.
    var text: String {
        var buffer = ByteBufferAllocator().buffer(capacity: 40)
        buffer.writeMultipleIntegers(
            cluster.high, cluster.low, receipt.id, receipt.count, deliveredAt.nanosecondsSince1970)
        buffer.writeInteger(buffer.withUnsafeReadableBytes { Checksum.crc32c($0) })
        return buffer.withUnsafeReadableBytes { $0.hexadecimal }
    }
}
