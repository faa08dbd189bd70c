//go:build integration

package runs

import (
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// The parts of the law about the restarts of an order and its children.
const (
	lawParcel   = "19: an order ships once at most and only if it is paid, and a child with a generated ID only with its parent"
	lawUnwanted = "19: no restart without force ships a cancelled order"
	lawBulk     = "19: a bulk restart completes an order, unless it lacks the force to repeat a refunded charge"
)

// The keys of the effects.
const theOrder, theParcel = "order", "parcel"

func judgeParcels(t *trial) error {
	parcels, paid := len(t.all(done)), t.books()[theOrder]
	hasFixedID := slices.ContainsFunc(t.root.Body, func(n *script.Node) bool { return n.Word("is") == script.FixedID })
	isCompleted := t.status == "completed"

	if parcels > 1 || (parcels == 1 && paid != 1) || (isCompleted && parcels == 0) || (!isCompleted && parcels == 1 && !hasFixedID) {
		return fmt.Errorf("the order is %s, has shipped %d times, and is paid %d times", t.status, parcels, paid)
	}
	return nil
}

func judgeUnwanted(t *trial) error {
	if t.root.Has("cancelled") && len(t.all(done)) > 0 {
		return errors.New("the cancelled order has shipped")
	}
	return nil
}

func judgeBulk(t *trial) error {
	isRepaired := slices.ContainsFunc(t.root.Body, func(n *script.Node) bool {
		return n.Op == "bulk" && (n.Has("force") || !t.root.Has("refunds"))
	})
	if isRepaired && !t.root.Has("cancelled") && t.status != "completed" {
		return fmt.Errorf("the order is %s after a bulk restart", t.status)
	}
	return nil
}
