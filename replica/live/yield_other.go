//go:build !linux

package live

func yieldProcessor() bool { return false }
