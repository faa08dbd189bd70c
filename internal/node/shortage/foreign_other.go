//go:build !cgo || !linux

package shortage

// hasForeignMemory is false, because only Linux has a resource limit here, and only cgo has memory of C.
const hasForeignMemory = false

func confineForeignMemory() {}
