import FlotillaWire
import Testing

@testable import FlotillaNode

@Suite struct ResourceUseTests {
    @Test func `the memory limit is the lowest limit of the control group and its ancestors`() {
        let files = [
            "/proc/self/cgroup": "0::/system.slice/flotilla.service\n",
            "/sys/fs/cgroup/system.slice/memory.max": "2000\n",
            "/sys/fs/cgroup/system.slice/flotilla.service/memory.max": "max\n", "/sys/fs/cgroup/memory.max": "3000\n",
        ]
        #expect(ResourceUse.limitOfControlGroup { files[$0] } == 2_000)
        #expect(ResourceUse.limitOfControlGroup { $0.hasPrefix("/proc") ? files[$0] : "max\n" } == nil)
    }

    @Test func `in a container with cgroup v1, the memory limit is read from the root group`() {
        let files = [
            "/proc/self/cgroup": "5:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes": "4096\n",
        ]
        #expect(ResourceUse.limitOfControlGroup { files[$0] } == 4_096)
    }

    @Test func `a disk that cannot be measured produces no metrics`() throws {
        let use = ResourceUse.measure(dataDirectory: #filePath, logDirectory: #filePath + "/none")
        let disk = try #require(use.dataDisk)
        #expect(disk.freeBytes <= disk.bytes && use.values.contains(NamedValue("disk_bytes", disk.bytes)))
        #expect(!use.values.contains { $0.name.hasPrefix("wal_") })
        #expect(try use.residentBytes ?? 0 < #require(use.memoryLimitBytes))
    }
}
