//go:build integration

package server

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestCrashPauseIsCheckedAtTheStart(t *testing.T) {
	const chart = 11 * time.Minute
	for text, want := range map[string]time.Duration{"": 0, "0": 0, "660s": chart, "660": chart, "11 minutes": chart, " 11m\n": chart} {
		t.Setenv(crashPauseVariable, text)
		if got, err := readCrashPause(); got != want || err != nil {
			t.Errorf("%q: got %v, %v; want %v", text, got, err, want)
		}
	}

	for _, text := range []string{"true", "-1s", "11x"} {
		t.Setenv(crashPauseVariable, text)
		_, err := New(Config{WithoutApp: true, DataDir: t.TempDir()})
		if want := `HOLDFAST_CRASH_PAUSE is "` + text; !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %s", err, want)
		}
	}
}
