package export

import (
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/stdlib"
)

var _ = stdlib.GetDefaultDriver // its package registers the driver

func TestGuideShowsThisCode(t *testing.T) {
	code, _ := os.ReadFile("export.go")
	if guide, _ := os.ReadFile("../../docs/guide/how-to/own-tables.md"); !strings.Contains(string(guide), string(code)) {
		t.Error("docs/guide/how-to/own-tables.md has other code")
	}
}
