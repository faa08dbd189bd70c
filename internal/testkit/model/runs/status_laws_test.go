//go:build integration

package runs

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

func judgeStatus(t *trial) error {
	_, hasReturned := t.first(succeeded, firstID)
	if t.endedAt.IsZero() || hasReturned != (t.status == "completed") {
		return fmt.Errorf("the order is %s; its function has succeeded: %v", t.status, hasReturned)
	}

	if t.status == "failed" && !errors.Is(t.err, errRefused) {
		return fmt.Errorf("the order has failed, although the partner has refused nothing: %w", t.err)
	}
	if _, isRepaired := t.first(operated, repaired); isRepaired && t.status != "cancelled" {
		return fmt.Errorf("the order is %s after its repair", t.status)
	}

	books := t.books()
	for _, n := range t.root.Body {
		paid := books[itemOf(n)]
		isTrue := map[string]bool{"completed": paid == 1, "cancelled": paid == 0, "failed": paid == 0 || n.Has("stuck")}
		if n.Op == "pay" && !isTrue[t.status] {
			return fmt.Errorf("the order is %s, and %s is paid %d times", t.status, itemOf(n), paid)
		}
	}
	return nil
}

func judgeCleanups(t *trial) error {
	hasFailed := slices.ContainsFunc(t.root.Body, func(n *script.Node) bool {
		_, begun := t.first(attempted, itemOf(n))
		return n.Op == "sweep" && n.Has("refused") && begun
	})
	letters := t.all(lettered)
	_, namesRun := t.first(lettered, "order/"+firstID)

	switch {
	case len(letters) > 1 || (len(letters) == 1 && (!hasFailed || !namesRun)):
		return fmt.Errorf("the order is %s, with the needless letters %v", t.status, letters)
	case hasFailed && t.status != "failed" && len(letters) == 0:
		return fmt.Errorf("the order is %s, and its failed cleanup is no letter", t.status)
	}
	return nil
}

func judgeTransfers(t *trial) error {
	want := 0
	if len(t.all(bounced)) > 0 && slices.ContainsFunc(t.root.Body, func(n *script.Node) bool { return n.Op == "transfer" && !n.Has("awaited") }) {
		want = 1
		if _, isRepaired := t.first(operated, repaired); isRepaired {
			want = 2 // The restarted run keeps the step, and does not read its error either.
		}
	}
	if got := len(t.all(unread)); got != want {
		return fmt.Errorf("the order is %s, and its transfer has %d letters, want %d", t.status, got, want)
	}
	return nil
}
