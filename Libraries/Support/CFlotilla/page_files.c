#include "CFlotilla.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

// A page of memory and its file, in the list of those that are open.
struct page {
    const void *memory;
    size_t count;
    int file;
    // A forked child has the list too, but its end says nothing of what the parent does.
    pid_t process;
    _Atomic(struct page *) next;
};

static _Atomic(struct page *) pages;
// Who changes the list holds it. Signal handlers only read the list.
static pthread_mutex_t changing = PTHREAD_MUTEX_INITIALIZER;
// So many threads are in the signal handler and may use what is in the list.
static atomic_int handling;
// Changes whenever a handler begins to write the pages, and when it has.
static atomic_uint traps;
// So many threads have handlers wait.
static atomic_int holding;

static const int signals[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT};
// What was to be done at each signal before.
static struct sigaction former[NSIG];
// At which signals the pages have been written.
static atomic_bool met[NSIG];
static pthread_once_t once = PTHREAD_ONCE_INIT;
// Why the system took no handler; 0 when it took all.
static int refusal;

// Holds each thread's `flotilla_blame`.
static pthread_key_t blames;
static pthread_once_t blames_once = PTHREAD_ONCE_INIT;
static atomic_bool has_blames;

enum { BLAME_WORDS = 5, BLAME_OFFSET = 8 };

static int read_page(int file, void *memory, size_t count) {
    for (size_t done = 0; done < count;) {
        ssize_t got = pread(file, (char *)memory + done, count - done, (off_t)done);
        if (got == 0) break;
        if (got < 0 && errno != EINTR) return -1;
        if (got > 0) done += (size_t)got;
    }
    return 0;
}

int flotilla_open_page(const char *path, void *memory, size_t count) {
    int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0) return -1;
    struct page *page = malloc(sizeof *page);
    if (page == NULL || read_page(file, memory, count) != 0) {
        int error = errno;
        free(page);
        close(file);
        errno = error;
        return -1;
    }
    page->memory = memory;
    page->count = count;
    page->file = file;
    page->process = getpid();
    pthread_mutex_lock(&changing);
    atomic_init(&page->next, atomic_load(&pages));
    atomic_store(&pages, page);
    pthread_mutex_unlock(&changing);
    return file;
}

// Runs in the signal handler too.
int flotilla_write_page(int file, const void *memory, size_t count) {
    for (size_t done = 0; done < count;) {
        ssize_t written = pwrite(file, (const char *)memory + done, count - done, (off_t)done);
        if (written == 0) errno = EIO;
        if (written <= 0 && errno != EINTR) return -1;
        if (written > 0) done += (size_t)written;
    }
    return 0;
}

void flotilla_close_page(int file) {
    pthread_mutex_lock(&changing);
    _Atomic(struct page *) *place = &pages;
    struct page *page = atomic_load(place);
    while (page->file != file) {
        place = &page->next;
        page = atomic_load(place);
    }
    atomic_store(place, atomic_load(&page->next));
    pthread_mutex_unlock(&changing);
    // A handler that began before may have the page in its hands still.
    while (atomic_load(&handling) > 0) usleep(1000);
    close(file);
    free(page);
}

unsigned flotilla_hold_traps(void) {
    atomic_fetch_add(&holding, 1);
    return atomic_load(&traps);
}

void flotilla_release_traps(void) { atomic_fetch_sub(&holding, 1); }

uint64_t flotilla_thread(void) { return (uint64_t)(uintptr_t)pthread_self(); }

// Whether a signal may come of what a page says. One that was sent to the process comes to any thread; a trap comes to the thread that
// has met it.
static bool concerns(const struct page *page, const siginfo_t *cause) {
    if (cause->si_code == SI_USER || cause->si_code == SI_QUEUE) return true;
    uint64_t thread = atomic_load((_Atomic uint64_t *)((uintptr_t)page->memory + page->count));
    return thread == 0 || thread == flotilla_thread();
}

static _Atomic uint64_t *blame_words(const struct page *page) {
    return (_Atomic uint64_t *)((uintptr_t)page->memory + page->count) + 1;
}

static void store_blame(const struct page *page, const struct flotilla_blame *blame) {
    for (int i = 1; i < BLAME_WORDS; i++) atomic_store(blame_words(page) + i, blame->range[i - 1]);
    atomic_store(blame_words(page), 1);
}

static void write_blamed_page(const struct page *page) {
    flotilla_write_page(page->file, page->memory, page->count);
    if (atomic_load(blame_words(page)) == 0) return;
    const void *words = (const void *)((uintptr_t)blame_words(page));
    while (pwrite(page->file, words, BLAME_WORDS * sizeof(uint64_t), BLAME_OFFSET) < 0 && errno == EINTR) {}
}

// Calls only what a signal handler may call. Several threads may be in it at once: they write the same. Whether there was something
// to write. `cause` and `blame` may be NULL.
static bool write_pages(const siginfo_t *cause, const struct flotilla_blame *blame) {
    atomic_fetch_add(&handling, 1);
    bool writes = false;
    pid_t process = getpid();
    // In milliseconds. Whoever holds the handlers may wait for a disk that never answers, or be this very thread.
    int timeout = 1000;
    for (struct page *page = atomic_load(&pages); page != NULL; page = atomic_load(&page->next)) {
        bool is_blamed = blame != NULL && blame->memory == page->memory;
        if (page->process != process || !(is_blamed || (cause != NULL && concerns(page, cause)))) continue;
        if (is_blamed) store_blame(page, blame);
        if (!writes) atomic_fetch_add(&traps, 1);
        writes = true;
        for (; timeout > 0 && atomic_load(&holding) > 0; timeout--) poll(NULL, 0, 1);
        write_blamed_page(page);
    }
    if (writes) atomic_fetch_add(&traps, 1);
    atomic_fetch_sub(&handling, 1);
    return writes;
}

static void make_blames(void) { atomic_store(&has_blames, pthread_key_create(&blames, NULL) == 0); }

static const struct flotilla_blame *own_blame(void) { return atomic_load(&has_blames) ? pthread_getspecific(blames) : NULL; }

void flotilla_set_blame(const struct flotilla_blame *blame) {
    pthread_once(&blames_once, make_blames);
    const struct flotilla_blame *before = own_blame();
    if (atomic_load(&has_blames)) pthread_setspecific(blames, blame);
    if (before == NULL || atomic_load(&traps) == 0) return;
    pthread_mutex_lock(&changing);
    for (struct page *page = atomic_load(&pages); page != NULL; page = atomic_load(&page->next)) {
        _Atomic uint64_t *words = blame_words(page);
        bool is_own = page->memory == before->memory;
        for (int i = 1; i < BLAME_WORDS && is_own; i++) is_own = atomic_load(words + i) == before->range[i - 1];
        if (is_own) atomic_store(words, 0);
    }
    pthread_mutex_unlock(&changing);
}

void flotilla_write_blame(const struct flotilla_blame *blame) { write_pages(NULL, blame); }

// Whether the processor refuses the same instruction again when the thread goes on. Only what is known to be so counts:
// the process would live on otherwise.
static bool comes_again(int signal, const siginfo_t *cause) {
    switch (signal) {
    case SIGILL:
        return cause->si_code == ILL_ILLOPC || cause->si_code == ILL_ILLOPN;
    case SIGSEGV:
        return cause->si_code == SEGV_MAPERR || cause->si_code == SEGV_ACCERR;
    case SIGFPE:
        return cause->si_code == FPE_INTDIV;
    default:
        return false;
    }
}

static void handle(int signal, siginfo_t *cause, void *context) {
    int error = errno;
    // Swift traps with one of these two. After a memory fault or an abort, the heap may be damaged or locked. A signal that was sent
    // to the process may come to any thread.
    if ((signal == SIGILL || signal == SIGTRAP) && cause->si_code != SI_USER && cause->si_code != SI_QUEUE)
        flotilla_park_if_reporting(cause->si_addr);
    // Some programs live with a signal, and meet it all the time. They are not to wait for the disk each time.
    if (!atomic_load(&met[signal]) && write_pages(cause, own_blame())) atomic_store(&met[signal], true);
    errno = error;
    const struct sigaction *before = &former[signal];
    if (before->sa_handler == SIG_DFL) {
        sigaction(signal, before, NULL);
        // The system ends the process at the instruction, and its log says where. A signal that is raised is blocked until
        // this function has returned, so it too ends the process where it was.
        if (!comes_again(signal, cause)) raise(signal);
    } else if (before->sa_flags & SA_SIGINFO) {
        before->sa_sigaction(signal, cause, context);
    } else {
        before->sa_handler(signal);
    }
}

// Installs the handler for a signal, and saves the previous action.
static int install_handler(int signal) {
    // The former action is known before the handler can need it.
    if (sigaction(signal, NULL, &former[signal]) != 0) return -1;
    // Programs that this one starts inherit that a signal is ignored, but no handler.
    if (former[signal].sa_handler == SIG_IGN) return 0;
    // A former handler finds the mask and the stack that it has asked for.
    struct sigaction action = former[signal];
    if (action.sa_handler == SIG_DFL) action.sa_flags = SA_ONSTACK;
    action.sa_flags |= SA_SIGINFO;
    action.sa_sigaction = handle;
    return sigaction(signal, &action, NULL);
}

static void install_handlers(void) {
    for (size_t i = 0; i < sizeof signals / sizeof *signals && refusal == 0; i++)
        if (install_handler(signals[i]) != 0) refusal = errno;
}

int flotilla_write_pages_at_traps(void) {
    // Never again: whoever has installed a handler since may call this one, and the two would call each other for ever.
    pthread_once(&once, install_handlers);
    errno = refusal;
    return refusal == 0 ? 0 : -1;
}
