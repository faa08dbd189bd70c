//go:build cgo && linux

package shortage

/*
#define _GNU_SOURCE
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#include <pthread.h>
#endif

static void confine(int block_bytes, size_t stack_bytes) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, block_bytes);

	pthread_attr_t attributes;
	size_t bytes;
	if (pthread_getattr_default_np(&attributes) != 0) {
		return;
	}
	if (pthread_attr_getstacksize(&attributes, &bytes) == 0 && bytes > stack_bytes &&
	    pthread_attr_setstacksize(&attributes, stack_bytes) == 0) {
		pthread_setattr_default_np(&attributes);
	}
	pthread_attr_destroy(&attributes);
#endif
}
*/
import "C"

// hasForeignMemory reports whether the store's buffers and the stacks of threads are outside Go's runtime.
const hasForeignMemory = true

// confineForeignMemory keeps glibc from mapping memory that a resource limit counts, and the process does not use:
// large blocks that the store has freed, and 8 MiB of stack for each thread that a burst of requests starts.
func confineForeignMemory() {
	const (
		blockBytes = 128 << 10 // glibc begins with this threshold, and raises it unless it is set
		stackBytes = 2 << 20   // glibc's own choice on x86-64 if ulimit -s is unlimited
	)
	C.confine(blockBytes, stackBytes)
}
