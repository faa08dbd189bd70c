package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
)

const (
	statefulVersion = "cloudstate.io/v1alpha1"
	// strict makes the API server refuse a misspelt member of a container, which it would drop.
	strict = "?fieldValidation=Strict"
)

var errForeign = errors.New("exists, and does not belong to this StatefulService")

// reconcile makes the children of a StatefulService follow its spec, and returns the status that it has
// written. The status is empty if the resource is gone, an object has changed since it was read, or nothing new is known.
func (o *operator) reconcile(ctx context.Context, namespace, name string) (status, error) {
	var s statefulService
	path := "/apis/" + statefulVersion + "/namespaces/" + namespace + "/statefulservices/" + name
	if err := o.Client.Get(ctx, path, &s); err != nil {
		return status{}, unlessGone(err)
	}

	// The garbage collector deletes the children.
	if s.Metadata.DeletionTimestamp != "" {
		return status{}, nil
	}

	c := s.children()
	err := o.changeChildren(ctx, &s, c)

	// A busy or unreachable API server says nothing about the service, so a status of the present generation stays.
	if kube.Code(err) == http.StatusConflict || ctx.Err() != nil || kube.RetryAfter(err) > 0 ||
		(kube.IsPassing(err) && s.Status.ObservedGeneration == s.Metadata.Generation) {
		return status{}, err
	}

	now := s.statusOf(c, err)
	if !reflect.DeepEqual(now, s.Status) {
		if err := o.Client.Merge(ctx, path+"/status", object{"metadata": versionOf(s.Metadata), "status": now}, nil); unlessGone(err) != nil {
			return status{}, fmt.Errorf("write the status: %w", err)
		}
	}
	return now, err
}

func unlessGone(err error) error {
	if kube.Code(err) == http.StatusNotFound {
		return nil
	}
	return err
}

// changeChildren changes nothing unless the spec is valid and each name that it needs is free or its own.
func (o *operator) changeChildren(ctx context.Context, s *statefulService, c *children) (err error) {
	if s.isIdle() {
		s.limits, err = o.limits(ctx, s.Metadata.Namespace)
	}
	err = cmp.Or(err, s.plan(c, o.sidecars()))
	for _, one := range c.all() {
		if kube.IsPassing(err) {
			break
		}
		err = cmp.Or(err, o.read(ctx, s, one))
	}
	if err != nil {
		return err
	}

	for _, one := range c.all() {
		if one.shape != nil {
			if err := o.write(ctx, s, one); err != nil {
				return fmt.Errorf("write %s %s: %w", one.kind, one.name, err)
			}
		}
	}

	// Children that are no longer wanted go only after the rollout: a separate proxy
	// serves until the pods with sidecars do.
	if summary, _ := c.function.seen.rollout(); summary != summaryReady {
		return nil
	}
	for _, one := range c.all() {
		if one.shape == nil && one.stored != nil {
			if err := o.Client.Delete(ctx, one.collection(s)+"/"+one.name, one.seen.Metadata.UID); unlessGone(err) != nil {
				return fmt.Errorf("delete %s %s: %w", one.kind, one.name, err)
			}
		}
	}
	return nil
}

func (c *child) collection(s *statefulService) string {
	switch c.kind {
	case "Service":
		return "/api/v1/namespaces/" + s.Metadata.Namespace + "/services"
	case "NetworkPolicy":
		return "/apis/networking.k8s.io/v1/namespaces/" + s.Metadata.Namespace + "/networkpolicies"
	}
	return "/apis/apps/v1/namespaces/" + s.Metadata.Namespace + "/deployments"
}

// read loads a child, if the StatefulService owns an object of its name.
func (o *operator) read(ctx context.Context, s *statefulService, c *child) error {
	var text json.RawMessage
	var seen observed
	err := o.Client.Get(ctx, c.collection(s)+"/"+c.name, &text)
	if err == nil {
		err = json.Unmarshal(text, &seen)
	}
	switch {
	case kube.Code(err) == http.StatusNotFound:
		return nil
	case err != nil:
		return fmt.Errorf("read %s %s: %w", c.kind, c.name, err)
	case slices.ContainsFunc(seen.Metadata.OwnerReferences, func(owner kube.Owner) bool { return owner.Controller && owner.UID == s.Metadata.UID }):
		c.seen = seen
		return json.Unmarshal(text, &c.stored)
	case c.shape != nil:
		return fmt.Errorf("%s %s %w: nothing is changed until you delete one of the two", c.kind, c.name, errForeign)
	}
	return nil
}

// write creates a child, or replaces the version that was read. The API server stores nothing if
// the object is the same with its defaults.
func (o *operator) write(ctx context.Context, s *statefulService, c *child) (err error) {
	wanted := c.stored
	if wanted == nil {
		owner := kube.Owner{APIVersion: statefulVersion, Kind: "StatefulService", Name: s.Metadata.Name, UID: s.Metadata.UID, Controller: true}
		wanted = object{"metadata": object{"name": c.name, "ownerReferences": []kube.Owner{owner}}}
	}
	member(wanted, "metadata", "labels")[labelService] = s.Metadata.Name
	c.shape(wanted, c.stored == nil)
	var seen observed
	if c.stored == nil {
		err = o.Client.Create(ctx, c.collection(s)+strict, wanted, &seen)
	} else {
		err = o.Client.Replace(ctx, c.collection(s)+"/"+c.name+strict, wanted, &seen)
	}
	if err == nil {
		c.seen = seen
	}
	return err
}
