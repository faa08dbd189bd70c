package attempt

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func TestAttemptKeepsItsFirstRefusalsAndTheLatest(t *testing.T) {
	const count = 4 * refusedMax
	for repeated, want := range map[int]int{0: 1, refusedMax - 2: 1, refusedMax: 0, count - 1: 1} {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		keys := Keys{Activity: "import", Logger: func(context.Context) *slog.Logger { return logger }, Warned: new(sync.Map)}
		scope := Scope{"ledger", "main", "enter"}
		for n := range count {
			keys.NoteRefusal(scope, []byte(strconv.Itoa(n)))
		}

		keys.WarnIfRefused(t.Context(), scope, []byte(strconv.Itoa(repeated)))

		if got := strings.Count(log.String(), "\n"); got != want || len(keys.refused) != refusedMax {
			t.Errorf("request %d: got %d warnings and %d hashes, want %d and %d", repeated, got, len(keys.refused), want, refusedMax)
		}
	}
}
