//go:build integration

package runs

import "fmt"

const lawCrowd = "22: a start that a full backlog has refused leads to no second run, by RenewIfFailed or by the retry of an activity"

func judgeFees(t *trial) error {
	var items []string
	for _, n := range t.root.All() {
		if n.Has("key") {
			items = append(items, n.Word("key"))
		}
	}
	for _, r := range t.all(sent) {
		items = append(items, r.Key)
	}

	books := t.books()
	for _, item := range items {
		if books[item] != 1 {
			return fmt.Errorf("the fee of %s is charged %d times", item, books[item])
		}
	}
	return nil
}
