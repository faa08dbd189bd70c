package host

// LossyLog is a Log whose storage can lose confirmed frames and go on, as a database does after a failover to a
// standby that was behind.
type LossyLog interface {
	// Losses names the latest such losses, as of the last Acquire. Each loss has a name of its own.
	Losses() []string
}

// LossesOf returns the losses of l if it is a LossyLog.
func LossesOf(l Log) []string {
	if lossy, ok := l.(LossyLog); ok {
		return lossy.Losses()
	}
	return nil
}
