package history

import "fmt"

// Promise has the two parts of a promise's id.
type Promise struct {
	Place  string // the part that anyone can guess: the workflow, the run and the step
	Secret uint64
}

// promisesHaveOwnTags demands that no two promises share their secret, also across restarts.
func (j *judge) promisesHaveOwnTags() string {
	places := map[uint64]string{}
	for _, p := range j.Promises {
		if other, isKnown := places[p.Secret]; isKnown && other != p.Place {
			return fmt.Sprintf("%s and %s have the secret %x", other, p.Place, p.Secret)
		}
		places[p.Secret] = p.Place
	}
	return ""
}
