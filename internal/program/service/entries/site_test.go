package entries

import "testing"

// The tests of package holdfast compare maps and lists with those of Go.

func TestStampEncodesTheVersionAsWhiteSpace(t *testing.T) {
	for _, version := range []int{0, 1, 2, 3, 4, 5, 15, 16, 17, 63, 64, 1000, 1<<31 - 1} {
		for _, entry := range []string{`1`, `"a "`, `{"a":[]}`} {
			stored := stamp([]byte(entry), version)
			got, gotVersion := unstamp(stored)
			if string(got) != entry || gotVersion != version {
				t.Errorf("%s of version %d is stored as %q and read as %s of version %d", entry, version, stored, got, gotVersion)
			}
		}
	}
}
