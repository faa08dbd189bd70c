package postgres

// Goal: a node that does not fit its database is refused with the reason and the remedy.

import (
	"fmt"
	"strings"
	"testing"
)

func TestOldVersionsOfPostgreSQLAreRefused(t *testing.T) {
	for version, want := range map[int]string{13: "upgrade it to 14", 14: "[] <nil>", 18: "[] <nil>", 19: "newer than all"} {
		if got := fmt.Sprint(serverSettings{version, true, true, true}.judge()); !strings.Contains(got, want) {
			t.Errorf("version %d: got %s, want %s", version, got, want)
		}
	}
}
