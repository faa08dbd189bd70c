package proxy

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/spec"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// runEvent gives an event to the method that its consumer has for its type.
func (p *Proxy) runEvent(ctx context.Context, j *job) error {
	f, err := p.function(ctx, j.startBy)
	if err != nil {
		return err
	}
	var c cloudstate.Commit
	switch m, known := f.spec.Handler(spec.Consumer(j.Consumer), j.Message.Payload.Type); {
	case !known:
		return &problem{code: codes.Unimplemented, text: fmt.Sprintf("the user function no longer has the consumer group %q for this source", j.Consumer.Group)}
	case m == nil:
		j.entity.metrics.count(skippedEvents, 1)
		c.Problem = fmt.Sprintf("%s has no method for the type %.200q (%s): add one; google.protobuf.Any takes all types", j.Service, j.Message.Payload.Type, j.Cause)
	case m.Service.Type == spec.Action:
		j.Method = m.Name
		return p.runAction(ctx, j)
	default:
		forward, err := p.commandOf(m, j.Message)
		if err != nil {
			return &problem{code: codes.InvalidArgument, text: err.Error()}
		}
		forward.Cause, forward.Retried = j.Cause, true
		c.Steps = []cloudstate.Step{{Kind: cloudstate.StepForward, Command: forward}}
	}
	_, err = p.commit(j, &c)
	return err
}

// followersOf returns the consumers of the event log of a service.
func (f *function) followersOf(s *spec.Service) (found []cloudstate.Consumer) {
	for _, c := range f.spec.Consumers {
		if c.EventLog == s.PersistenceID {
			found = append(found, cloudstate.Consumer(c))
		}
	}
	return found
}

// topics returns the topics that get the replies of a job.
func (j *job) topics() []string {
	if own := j.method.Eventing.GetOut().GetTopic(); own != "" && !slices.Contains(j.Topics, own) {
		return append(slices.Clip(j.Topics), own)
	}
	return j.Topics
}

// withPublications adds the steps that publish a reply. Some support libraries copy the metadata of
// a command into its reply, but the reply is another event: only the subject and extensions carry over.
func (j *job) withPublications(steps []cloudstate.Step, reply cloudstate.Message) ([]cloudstate.Step, error) {
	for _, name := range j.topics() {
		reply.Metadata = slices.DeleteFunc(slices.Clone(reply.Metadata), func(m cloudstate.Metadatum) bool {
			return slices.Contains([]string{"ce-id", "ce-source", "ce-type", "ce-time", "ce-dataschema"}, m.Key) &&
				slices.ContainsFunc(j.Message.Metadata, func(in cloudstate.Metadatum) bool { return in.Key == m.Key && bytes.Equal(in.Value, m.Value) })
		})
		e, err := cloudstate.EventOf(&reply, j.Name(), rand.Text())
		if err != nil {
			return nil, violation("it is no event for topic %q: %v", name, err)
		}
		e.Default("subject", j.entity.id)
		c := cloudstate.Command{Target: topic.Ref(name), Service: "topic", Method: name}
		c.Message.Payload.Value = codec.Append(nil, e)
		steps = append(steps, cloudstate.Step{Kind: cloudstate.StepPublish, Command: c})
	}
	return steps, nil
}

// The pauses between the rounds of keepSubscribed.
const (
	subscribeRetry = time.Second
	subscribeFirst = time.Minute
	subscribeMax   = time.Hour
)

// keepSubscribed subscribes a consumer while its function is the latest one. It does so again
// and again: during an upgrade, other proxies may store events without knowing of a consumer.
func (p *Proxy) keepSubscribed(f *function, c cloudstate.Consumer) {
	for pause := subscribeFirst; ; pause = min(2*pause, subscribeMax) {
		if err := p.subscribe(f, c); err != nil && !errors.Is(err, errDisconnected) && p.life.Err() == nil {
			p.config.Logger.Warn("a consumer is not subscribed: trying again", "service", c.Service, "source", cmp.Or(c.Topic, c.EventLog), "error", err)
			pause = subscribeRetry
		}
		if !p.keepsSpec(f.spec, pause) {
			return
		}
	}
}

// subscribe subscribes a consumer to its topic, or to each entity of its event log.
func (p *Proxy) subscribe(f *function, c cloudstate.Consumer) error {
	if c.Topic != "" {
		return p.request(p.life, topic.Ref(c.Topic), topic.HandlerSubscribe, c.Subscriber(p.config.App), new(cloudstate.Receipt))
	}
	prefix := cloudstate.EntityRef(cloudstate.KindEventSourced, p.config.App, c.EventLog, "").Key
	for keys := []string{prefix}; len(keys) > 0; { // an id may be empty
		for _, key := range keys {
			if !strings.HasPrefix(key, prefix) {
				return nil
			}
			if err := p.follow(f, c, msg.Ref{Kind: cloudstate.KindEventSourced, Key: key}); err != nil {
				return err
			}
		}
		var page cloudstate.Names
		if err := p.do(p.life, &remote.Request{Kind: remote.RequestInstances, Name: keys[len(keys)-1]}, &page); err != nil {
			return err
		}
		keys = page.Names
	}
	return nil
}

// follow lets a consumer have the events of an entity. It waits while the service is busy, so that old
// events leave room for clients.
func (p *Proxy) follow(f *function, c cloudstate.Consumer, of msg.Ref) error {
	for p.isBusy(c.Service) && retry.Sleep(p.life, handBackPause) {
	}
	if p.Spec() != f.spec || p.gate == nil && !f.isAlive() { // an idle one is started by the events
		return errDisconnected
	}
	var page cloudstate.Page
	if err := p.request(p.life, of, cloudstate.HandlerUnfollowed, &c, &page); err != nil || page.After == page.Sequence {
		return err
	}
	return p.request(p.life, of, cloudstate.HandlerFollow, &c, new(cloudstate.Receipt))
}

func (p *Proxy) isBusy(service string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.entities[entityKey{service, msg.Ref{Kind: cloudstate.KindAction}}]
	return e != nil && e.load.commands > p.config.QueueMax/2
}
