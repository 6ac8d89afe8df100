import Synchronization

/// Divides a resource among tenants. If there are several tenants, each may hold only as much as then remains free, so
/// that no tenant can use up the resource.
final class SharedLimit: Sendable {
    let capacity: Int
    private let isShared: @Sendable () -> Bool
    private let state = Mutex<(total: Int, held: [TenantName: Int])>((0, [:]))

    /// - Parameter isShared: Returns whether there are several tenants.
    init(_ capacity: Int, isShared: @escaping @Sendable () -> Bool) {
        (self.capacity, self.isShared) = (capacity, isShared)
    }

    var used: Int { state.withLock { $0.total } }

    /// Reserves an amount, or returns `false` if the tenant may not have it.
    func reserve(_ amount: Int, for tenant: TenantName) -> Bool {
        let isShared = isShared()
        return state.withLock { state in
            let held = state.held[tenant, default: 0] + amount
            guard capacity - state.total - amount >= (isShared ? held : 0) else { return false }
            state.total += amount
            state.held[tenant] = held
            return true
        }
    }

    func release(_ amount: Int, of tenant: TenantName) {
        state.withLock { state in
            state.total -= amount
            state.held[tenant, default: 0] -= amount
        }
    }
}
