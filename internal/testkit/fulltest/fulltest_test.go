package fulltest

import (
	"flag"
	"testing"
)

func TestCountIsLargeOnlyWithTheVariableAndWithoutShort(t *testing.T) {
	short := flag.Lookup("test.short").Value
	before := short.String()
	defer func() { _ = short.Set(before) }()
	for _, c := range []struct {
		environment, short string
		want               int
	}{{"", "false", 3}, {"1", "false", 100}, {"1", "true", 3}, {"0", "false", 3}} {
		t.Setenv(variable, c.environment)
		_ = short.Set(c.short)
		if got := Count(3, 100); got != c.want {
			t.Errorf("with %s=%q and -short=%s: got %d, want %d", variable, c.environment, c.short, got, c.want)
		}
	}
}
