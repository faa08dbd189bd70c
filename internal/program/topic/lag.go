package topic

import "strings"

// This file lists the topics whose subscriptions lag, so that an overview and the metrics need not read all topics.

// LaggingMap is the map in the directory of package connect that has their names.
const LaggingMap = "lagging"

// lagMin is the number of events from which a subscription without a problem lags. A healthy URL is often a few behind.
const lagMin = 100

// IsSink reports whether the name of a subscription is that of a sink, which has its own list and metrics.
func IsSink(subscription string) bool { return strings.HasPrefix(subscription, sinkPrefix) }

func (t *turn) noteLag(s *Subscription) {
	if s.Sink == nil && s.isBehind() && (s.Problem != "" || s.Next+lagMin <= t.root.Next) {
		t.lags = true
	}
}

// listIfLagging adds the topic to LaggingMap, or removes it once all its subscriptions have caught up.
func (t *turn) listIfLagging() error {
	switch {
	case !t.program.hasDirectory || t.lags == t.root.Lagging:
	case t.lags:
		t.root.Lagging = true
		t.tellDirectory(LaggingMap, t.Message.Target.Key, "true")
	default:
		if slowest, _, err := t.slowest(); err != nil || slowest != "" {
			return err
		}
		t.root.Lagging = false
		t.tellDirectory(LaggingMap, t.Message.Target.Key, "")
	}
	return nil
}
