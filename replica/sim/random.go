package sim

import "time"

// The purposes of random numbers. Each has sequences of its own.
const (
	forChoices = iota
	forDisks
	forMessages
	forFaults
)

// random is the generator SplitMix64. It is cheap enough to seed one for each message.
type random uint64

func newRandom(seed, purpose, number uint64) random {
	r := random(seed)
	r = random(r.next() ^ purpose)
	r = random(r.next() ^ number)
	return random(r.next())
}

func (r *random) next() uint64 {
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func (r *random) below(n int) int { return int(r.next() % uint64(n)) }

// share returns a number from 0 to below 1.
func (r *random) share() float64 { return float64(r.next()>>11) / (1 << 53) }

// around returns a time from a tenth of limit to limit.
func (r *random) around(limit time.Duration) time.Duration {
	return limit - time.Duration(r.share()*0.9*float64(limit))
}

// anyScale returns a time up to limit. A third of the results are halved up to 15 times, to hit
// systems that are done in milliseconds.
func (r *random) anyScale(limit time.Duration) time.Duration {
	d := time.Duration(r.share() * float64(limit))
	if r.below(3) == 0 {
		d >>= r.below(16)
	}
	return max(d.Truncate(time.Microsecond), time.Microsecond)
}
