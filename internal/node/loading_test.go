//go:build integration

package node_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// stalledCluster has hosts that read no file until they are closed, as a database that
// is away.
type stalledCluster struct {
	host.Cluster
	released context.Context // ends all waits
	stalled  func()
}

func (c stalledCluster) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	h, err := c.Cluster.Host(ctx, group, last)
	open, cancel := context.WithCancel(c.released)
	return stalledHost{h, open, cancel, c.stalled}, err
}

type stalledHost struct {
	host.Host
	open            context.Context
	cancel, stalled func()
}

func (h stalledHost) Files() host.Files {
	h.stalled()
	<-h.open.Done()
	return host.FilesOf(h.Host)
}

func (h stalledHost) Close() error {
	defer h.cancel()
	return h.Host.Close()
}

func TestCloseEndsTheLoadingOfALogGroup(t *testing.T) {
	r := newClusterRig(t)
	r.join()
	released, release := context.WithCancel(t.Context())
	defer release()
	waiting, stalled := context.WithCancel(t.Context())
	m := r.join(func(c *node.ClusterConfig) { c.Cluster = stalledCluster{c.Cluster, released, stalled} })
	<-waiting.Done()
	late := time.AfterFunc(patience, release)
	if r.stop(m); !late.Stop() {
		t.Errorf("Close has waited %v for the storage", patience)
	}
}

// refusingCluster opens no log group while refuses is set.
type refusingCluster struct {
	host.Cluster
	refuses *atomic.Bool
}

func (c refusingCluster) Host(ctx context.Context, group uint16, last msg.Epoch) (host.Host, error) {
	if c.refuses.Load() {
		return nil, errCrashed
	}
	return c.Cluster.Host(ctx, group, last)
}

func TestNodeNamesALostLogGroupAndAnswersForTheOthers(t *testing.T) {
	fulltest.Drill(t)
	r, refuses := newClusterRig(t), new(atomic.Bool)
	stays := r.join(func(c *node.ClusterConfig) { c.Cluster = refusingCluster{c.Cluster, refuses} })
	dies := r.join()
	r.waitShares(2, 2)
	lost, kept := dies.Groups()[0], stays.Groups()[0]
	refuses.Store(true)
	r.crash(dies)
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		groups := stays.Status().Groups
		if g := groups[lost]; g.State != "serving" && !g.Since.IsZero() && groups[kept].Since.IsZero() {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("got %+v, want a time for log group %d and none for %d", groups, lost, kept)
		}
	}
	api := httpapi.New(httpapi.Config{Door: stays.Door(), Cluster: func() (httpapi.Cluster, *msg.Error) { return stays, nil }})
	request, w := httptest.NewRequest(http.MethodGet, "/v1/overview", nil), httptest.NewRecorder()
	request.Header.Set("Holdfast-Partial", "true")
	if api.ServeHTTP(w, request); w.Code != http.StatusOK || !strings.Contains(w.Body.String(), fmt.Sprintf(`{"group":%d,"partitions":2,`, lost)) {
		t.Errorf("got %d %s, want an overview without log group %d", w.Code, w.Body, lost)
	}
	refuses.Store(false)
	r.waitShares(clusterGroups)
}

// ClaimFiles completes httpapi.Cluster. The node of a rig has no bucket.
func (*clusterMember) ClaimFiles(context.Context) *msg.Error { return msg.NotFound("no bucket") }
