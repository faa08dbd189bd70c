package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Cluster is a node of a cluster, as operators use it.
type Cluster interface {
	Status() answer.Cluster
	Pin(ctx context.Context, group int, node string) *msg.Error // without a node: unpin
	Drain(ctx context.Context, node string, drained bool) *msg.Error
	ClaimFiles(ctx context.Context) *msg.Error
}

// noCluster is Config.Cluster of a single server.
func noCluster() (Cluster, *msg.Error) {
	return nil, msg.NotFound("this server is not a node of a cluster: nodes are started with --cluster")
}

// serveCluster serves GET /v1/cluster.
func (h *Handler) serveCluster(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	cluster, err := h.cluster()
	if err != nil {
		return writeError(w, err)
	}
	text, _ := answer.Encode(cluster.Status()) // texts and numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
}

// claimFiles serves POST /v1/cluster/files/claim.
func (h *Handler) claimFiles(w http.ResponseWriter, r *http.Request) int {
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	cluster, err := h.cluster()
	if err == nil {
		err = cluster.ClaimFiles(r.Context())
	}
	if err != nil {
		return writeError(w, err)
	}
	w.WriteHeader(http.StatusNoContent)
	return http.StatusNoContent
}

// clusterChanges are the changes of a cluster by the first and the last segment of their path.
// The name is the segment between these.
var clusterChanges = map[[2]string]func(r *http.Request, c Cluster, name string) *msg.Error{
	{"nodes", "drain"}:   func(r *http.Request, c Cluster, name string) *msg.Error { return c.Drain(r.Context(), name, true) },
	{"nodes", "undrain"}: func(r *http.Request, c Cluster, name string) *msg.Error { return c.Drain(r.Context(), name, false) },
	{"groups", "unpin"}:  func(r *http.Request, c Cluster, name string) *msg.Error { return pinGroup(r, c, name, "") },
	{"groups", "move"}:   moveGroup,
}

// changeCluster serves POST /v1/cluster/nodes/{node}/… and /v1/cluster/groups/{group}/….
func (h *Handler) changeCluster(w http.ResponseWriter, r *http.Request, path segments) int {
	change := clusterChanges[[2]string{path.escaped[0], path.escaped[2]}]
	if path.count != 3 || change == nil {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	cluster, err := h.cluster()
	if err == nil {
		err = change(r, cluster, path.text(1))
	}
	if err != nil {
		return writeError(w, err)
	}
	w.WriteHeader(http.StatusAccepted)
	return http.StatusAccepted
}

func moveGroup(r *http.Request, c Cluster, group string) *msg.Error {
	values, err := parameters(r, "node")
	if err != nil {
		return err
	}
	if values.Get("node") == "" {
		return queryError("node", "", "want the id of a node")
	}
	return pinGroup(r, c, group, values.Get("node"))
}

func pinGroup(r *http.Request, c Cluster, group, node string) *msg.Error {
	number, err := strconv.Atoi(group)
	if err != nil {
		return msg.Invalid("the log group is %q, want a number", group)
	}
	return c.Pin(r.Context(), number, node)
}
