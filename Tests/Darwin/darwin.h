// Stands in for the headers of macOS in Tests/scripts/check-darwin. The types are as there; the numbers don't matter.
typedef struct thread { long number; } *pthread_t;
int pthread_create(pthread_t _Nullable *_Nonnull, const void *_Nullable, void *_Nullable (*_Nonnull)(void *_Nonnull), void *_Nullable);
int pthread_join(pthread_t _Nonnull, void *_Nullable *_Nullable);
int pthread_detach(pthread_t _Nonnull);

extern const int errno;
#define ENOTSUP 1
#define F_FULLFSYNC 1
#define PATH_MAX 1
int fcntl(int, int);
int fsync(int);
int _NSGetExecutablePath(char *_Nullable, unsigned *_Nullable);
