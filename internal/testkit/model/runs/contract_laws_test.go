//go:build integration

package runs

import (
	"errors"
	"fmt"
	"maps"
)

// judgePrices compares each price that code has got with the one that was meant.
func judgePrices(t *trial) error {
	meant := map[string]map[string]string{}
	var errs []error
	for _, r := range t.records {
		switch r.event {
		case sent:
			meant[r.Key] = r.fields
		case received:
			if want, isDue := meant[r.Key]; !isDue || !maps.Equal(r.fields, want) {
				errs = append(errs, fmt.Errorf("line %s: got %v, want %v once", r.Key, r.fields, want))
			}
			delete(meant, r.Key)
		}
	}
	if len(meant) > 0 {
		errs = append(errs, fmt.Errorf("no code has got %v", meant))
	}
	return errors.Join(errs...)
}

func judgePriceOrders(t *trial) error {
	for _, r := range t.records {
		if r.event == orderFailed || r.event == orderHeld {
			return fmt.Errorf("line %s: %s %v", r.Key, r.event, r.fields)
		}
	}
	return nil
}
