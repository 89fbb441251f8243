/* A worker for the kernel and libc locks. The function work in contest.go is the Go equivalent.
 * locks KIND DIRECTORY SLOT */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

/* page.go has the same layout. */
struct page {
	_Alignas(64) uint32_t stop;
	_Alignas(64) uint64_t last;
	uint64_t entered, handoffs;
	_Alignas(2048) pthread_mutex_t mutex;
	_Alignas(4096) struct { _Alignas(64) uint64_t cycles; } processes[];
};

static struct page *page;
static int file;

static void must(int ok, const char *what)
{
	if (!ok) {
		perror(what);
		exit(1);
	}
}

static void lock_flock(void) { must(flock(file, LOCK_EX) == 0, "flock"); }
static void unlock_flock(void) { must(flock(file, LOCK_UN) == 0, "unlock"); }

static void lock_mutex(void)
{
	int failed = pthread_mutex_lock(&page->mutex);
	if (failed == EOWNERDEAD)
		failed = pthread_mutex_consistent(&page->mutex);
	must(failed == 0, "pthread_mutex_lock");
}
static void unlock_mutex(void) { must(pthread_mutex_unlock(&page->mutex) == 0, "pthread_mutex_unlock"); }

static void make_mutex(void)
{
	pthread_mutexattr_t a;
	pthread_mutexattr_init(&a);
	must(pthread_mutexattr_setpshared(&a, PTHREAD_PROCESS_SHARED) == 0, "setpshared");
	must(pthread_mutexattr_setrobust(&a, PTHREAD_MUTEX_ROBUST) == 0, "setrobust");
	must(pthread_mutex_init(&page->mutex, &a) == 0, "pthread_mutex_init");
}

/* No lock: the cost of a log that writes every record to its file. */
enum { record_size = 112, log_size = 8 << 20 };
static void append(void)
{
	static const char record[record_size];
	static off_t at;
	must(pwrite(file, record, sizeof record, at) == sizeof record, "pwrite");
	at = (at + record_size) % log_size;
}

/* Lets a test check that missing exclusion is detected. */
static void nothing(void) {}

static const struct kind {
	const char *name;
	void (*lock)(void), (*unlock)(void);
} kinds[] = {{"flock", lock_flock, unlock_flock}, {"mutex", lock_mutex, unlock_mutex}, {"append", append, append},
	     {"nothing", nothing, nothing}};

static void work(const struct kind *k, uint64_t slot)
{
	while (!__atomic_load_n(&page->stop, __ATOMIC_RELAXED)) {
		k->lock();
		uint64_t entered = __atomic_load_n(&page->entered, __ATOMIC_RELAXED);
		if (page->last != slot) {
			page->last = slot;
			__atomic_store_n(&page->handoffs, page->handoffs + 1, __ATOMIC_RELAXED);
		}
		__atomic_store_n(&page->entered, entered + 1, __ATOMIC_RELAXED);
		k->unlock();
		__atomic_store_n(&page->processes[slot].cycles, page->processes[slot].cycles + 1, __ATOMIC_RELAXED);
	}
}

int main(int count, char **arguments)
{
	if (count != 4 || chdir(arguments[2]) != 0)
		return 2;
	int shared = open("page", O_RDWR);
	page = mmap(NULL, 1 << 16, PROT_READ | PROT_WRITE, MAP_SHARED, shared, 0);
	must(page != MAP_FAILED, "page");
	file = open("file", O_RDWR | O_CREAT, 0600);
	must(file >= 0, "file");
	uint64_t slot = strtoull(arguments[3], NULL, 10);
	if (slot == 0)
		make_mutex(); /* the other workers start later */
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (strcmp(kinds[i].name, arguments[1]) == 0) {
			must(write(1, "ready\n", 6) == 6, "write");
			char go;
			if (read(0, &go, 1) == 1)
				work(&kinds[i], slot);
			return 0;
		}
	return 2;
}
