//go:build integration

package runs

import "fmt"

// The parts of the law about the creation of entities.
const (
	lawBonus  = "21: OnCreate repeats no activity with AtMostOnce that may have taken effect"
	lawMember = "21: an entity gets its state once its OnCreate handles an unknown outcome"
)

func judgeBonuses(t *trial) error {
	isPaid := map[string]bool{}
	for _, r := range t.all(charged) {
		if isPaid[r.Key] {
			return fmt.Errorf("%s gets a second bonus at %v", r.Key, r.at)
		}
		isPaid[r.Key] = true
	}
	return nil
}
