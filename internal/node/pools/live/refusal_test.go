package live

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

func TestWorkerWithoutNoncesIsRefused(t *testing.T) {
	var h Hub
	newer := pools.Hello(&h.config.Description, "w", "p", 1)
	newer.Version = session.Version
	older := *newer
	older.Nonces = false

	if old, recent := h.refusal(&older), h.refusal(newer); !strings.Contains(old, "upgrade the worker") || recent != "" {
		t.Errorf("got %q and %q, want only the older worker refused", old, recent)
	}
}
