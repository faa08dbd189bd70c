// A disk with a volatile cache, for LD_PRELOAD; see power.go. A sync copies its file to DISK/INODE, and nothing
// else writes there. So a write that this library does not know of is lost, and never kept by mistake.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

// A commit takes this long at least, so that most cuts interrupt one.
enum { commit_microseconds = 2000 };

static pid_t postmaster;

__attribute__((constructor)) static void start(void) { postmaster = getpid(); }

static void check(int ok, const char *what) {
	if (!ok) {
		perror(what);
		abort();
	}
}

static void copy(int from, int to) {
	static char block[1 << 16]; // the processes of PostgreSQL have one thread
	off_t size = 0;
	for (ssize_t n; (n = read(from, block, sizeof block)) != 0; size += n)
		check(n > 0 && write(to, block, n) == n, "disk: copy");
	check(ftruncate(to, size) == 0, "disk: truncate");
}

int fsync(int fd) {
	// Without power no sync returns. The postmaster commits nothing, and has to end the other processes.
	while (access(DISK "/off", F_OK) == 0) {
		if (getpid() == postmaster)
			return 0;
		pause();
	}
	struct stat file;
	if (fstat(fd, &file) != 0)
		return -1;
	if (!S_ISREG(file.st_mode))
		return 0;
	char cached[32], durable[sizeof DISK + 32], pin[sizeof DISK + 32];
	snprintf(cached, sizeof cached, "/proc/self/fd/%d", fd); // fd may be open only for writing
	snprintf(durable, sizeof durable, "%s/%llu", DISK, (unsigned long long)file.st_ino);
	snprintf(pin, sizeof pin, "%s/%llu.pin", DISK, (unsigned long long)file.st_ino);
	// The link keeps a later file from getting the same inode.
	if (linkat(AT_FDCWD, cached, AT_FDCWD, pin, AT_SYMLINK_FOLLOW) != 0 && errno != EEXIST) {
		check(errno == ENOENT, "disk: link");
		return 0; // the file is deleted
	}
	int from = open(cached, O_RDONLY), to = open(durable, O_WRONLY | O_CREAT, 0600);
	check(from >= 0 && to >= 0, "disk: open");
	while (flock(to, LOCK_EX) != 0) // or a slower sync could write older bytes over these
		check(errno == EINTR, "disk: lock");
	copy(from, to);
	close(from);
	close(to);
	return 0;
}

int fdatasync(int fd) {
	usleep(commit_microseconds);
	return fsync(fd);
}
