//go:build !unix

package access

import "os"

// forbiddenMode is empty: here a file has the permissions of its directory.
const forbiddenMode = 0

func keepOwner(*os.File, string) error { return nil }

func syncDirectory(string) error { return nil }
