//go:build cgo && linux

package shortage

/*
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

static void map_from(int bytes) {
#ifdef __GLIBC__
	mallopt(M_MMAP_THRESHOLD, bytes);
#endif
}
*/
import "C"

// unmapLargeBlocks makes C give large blocks back to the system when they are freed. The store takes its buffers
// from C, and glibc would otherwise keep the peak of each thread, which a resource limit counts for good.
func unmapLargeBlocks() {
	const blockBytes = 128 << 10 // glibc begins with this threshold, and raises it unless it is set
	C.map_from(blockBytes)
}
