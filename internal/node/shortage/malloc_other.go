//go:build !cgo || !linux

package shortage

// unmapLargeBlocks does nothing, because only Linux has a resource limit here, and only cgo has memory of C.
func unmapLargeBlocks() {}
