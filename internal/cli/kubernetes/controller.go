package kubernetes

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

const (
	// reconcilingMax limits the StatefulServices with requests in progress. With one, a slow
	// webhook in one namespace would hold up all others.
	reconcilingMax = 8
	// The pause after a failure doubles from retryFirst to retryMax. No watch reports the deletion
	// of a foreign object, or a larger quota.
	retryFirst = 100 * time.Millisecond
	retryMax   = 30 * time.Second
	// settleTime follows each attempt. It joins the many events of a rollout, and slows a contest
	// with another tool that changes a child.
	settleTime = 100 * time.Millisecond
)

// controller has one goroutine for each StatefulService. Events only wake it: it reads all objects anew.
type controller struct {
	*operator
	slots   chan struct{}
	running sync.WaitGroup

	mutex   sync.Mutex
	tenders map[string]tender // by NAMESPACE/NAME
}

// tender is the handle of one goroutine.
type tender struct {
	changed chan struct{}
	stop    context.CancelFunc
}

// controlServices runs the controller of StatefulServices until the context ends.
func (o *operator) controlServices(ctx context.Context) {
	c := &controller{operator: o, slots: make(chan struct{}, reconcilingMax), tenders: map[string]tender{}}
	defer c.running.Wait()
	for _, summary := range summaries {
		o.metrics.services.WithLabelValues(summary) // it has the value 0
	}

	for _, collection := range []string{"/apis/apps/v1/deployments", "/api/v1/services", "/apis/networking.k8s.io/v1/networkpolicies"} {
		c.running.Go(func() { c.watchChildren(ctx, collection+"?labelSelector="+labelService) })
	}

	o.watch(ctx, "/apis/"+statefulVersion+"/statefulservices", func(e kube.Event) {
		c.mutex.Lock()
		defer c.mutex.Unlock()

		key := e.Metadata.Key()
		switch t, known := c.tenders[key]; {
		case e.Type == kube.Changed && known:
			signal(t.changed)
		case e.Type == kube.Changed:
			ctx, stop := context.WithCancel(ctx)
			changed := make(chan struct{}, 1)
			c.tenders[key] = tender{changed, stop}
			c.running.Go(func() { c.tend(ctx, e.Metadata.Namespace, e.Metadata.Name, changed) })
		case e.Type == kube.Deleted && known:
			t.stop()
			delete(c.tenders, key)
			o.Log.Info("StatefulService is deleted; its data stays in the server", "service", key)
		}
	})
}

// watchChildren wakes the owners of the objects that change.
func (c *controller) watchChildren(ctx context.Context, path string) {
	owners := map[string]string{} // the event of a deletion has no labels
	c.watch(ctx, path, func(e kube.Event) {
		c.mutex.Lock()
		defer c.mutex.Unlock()
		key := e.Metadata.Key()
		signal(c.tenders[owners[key]].changed)
		switch e.Type {
		case kube.Changed:
			owners[key] = e.Metadata.Namespace + "/" + e.Metadata.Labels[labelService]
			signal(c.tenders[owners[key]].changed)
		case kube.Deleted:
			delete(owners, key)
		case kube.Synced: // a child may have come and gone before the list
			for _, t := range c.tenders {
				signal(t.changed)
			}
		}
	})
}

// tend reconciles a StatefulService after each change and each failure, until the context ends.
func (c *controller) tend(ctx context.Context, namespace, name string, changed <-chan struct{}) {
	log := c.Log.With("service", namespace+"/"+name)
	failures := c.failures("statefulservice")
	failures.log = log
	var shown status
	defer func() { c.count(shown, -1) }()

	for pause := retryFirst; ; {
		select {
		case <-ctx.Done():
			return
		case c.slots <- struct{}{}:
		}
		now, err := c.reconcile(ctx, namespace, name)
		<-c.slots
		if ctx.Err() != nil {
			return
		}

		// Conflicts are normal during a rollout, so they do not count as failures.
		if kube.Code(err) != http.StatusConflict {
			failures.note(err)
		}
		if now.Summary != "" && now.Summary != shown.Summary {
			c.announce(ctx, log, shown, now)
			shown = now
		}

		var again <-chan time.Time
		if err == nil {
			pause = retryFirst
		} else {
			again = time.After(pause)
			pause = min(2*pause, retryMax)
		}
		retry.Sleep(ctx, max(settleTime, kube.RetryAfter(err)))
		select {
		case <-ctx.Done():
		case <-changed:
		case <-again:
		}
	}
}

// announce logs and counts a new summary.
func (c *controller) announce(ctx context.Context, log *slog.Logger, before, now status) {
	level := slog.LevelInfo
	if now.Summary == summaryFailed || now.Summary == summaryConflict {
		level = slog.LevelWarn
	}
	log.Log(ctx, level, "StatefulService has a new status", "summary", now.Summary, "message", now.Message)
	c.count(before, -1)
	c.count(now, 1)
}

func (c *controller) count(s status, change float64) {
	if s.Summary != "" {
		c.metrics.services.WithLabelValues(s.Summary).Add(change)
	}
}
