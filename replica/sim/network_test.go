package sim

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// mail returns a system that is one link.
func mail[M any](send func(*replica.Link[M], int), read func(M) int) replica.System[int, int] {
	return replica.NewSystem(func(c *replica.Context, deliver func(int)) *replica.Link[M] {
		return replica.NewLink(c.In("mail"), func(_ replica.ID, m M) { deliver(read(m)) })
	}, send)
}

func TestChangeOfASentMessageIsFound(t *testing.T) {
	for bySender := range 2 {
		buffer := []int{0}
		w := New(mail(func(l *replica.Link[[]int], n int) {
			buffer[0] = n
			l.Send(2, buffer)
		}, func(m []int) int {
			m[0] += 1 - bySender
			return 0
		}), Config{})
		w.Ask(1, 7)
		w.Ask(1, 7+bySender)
		if err := w.Run(time.Second); !errors.Is(err, ErrChangedMessage) || !strings.Contains(err.Error(), "n2 mail ← n1") {
			t.Errorf("sender adds %d: got %v, want %v with the path", bySender, err, ErrChangedMessage)
		}
	}
}

func TestTwoVersionsWorkTogetherDuringAnUpgrade(t *testing.T) {
	type older struct{ Price int }
	type newer struct{ Price, Tax int }
	w := New(mail(func(l *replica.Link[older], n int) { l.Broadcast(older{n}) }, func(m older) int { return m.Price }), Config{Nodes: 2})
	w.After(time.Second, func() {
		w.Replace(2, mail(func(l *replica.Link[newer], n int) { l.Broadcast(newer{n, 1}) }, func(m newer) int { return m.Price + m.Tax }))
		w.Crash(2)
		w.Start(2)
		w.Ask(1, 20)
		w.Ask(2, 30)
	})
	w.Ask(2, 10)
	err := w.Run(2 * time.Second)
	if got, want := w.History().Delivered, [][]int{{10, 20, 30}, {10, 31, 20}}; err != nil || !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}
