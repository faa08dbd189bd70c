package client

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
)

// servers are the nodes to which a connection can send requests. It uses one at a time.
type servers struct {
	urls   []string // without a slash at the end
	used   atomic.Uint32
	health map[string]*health // by URL
}

// set sets the nodes to those in an address.
func (s *servers) set(address string) (err error) {
	s.urls, err = parseServers(address)
	s.health = map[string]*health{}
	for _, base := range s.urls {
		s.health[base] = &health{turn: make(chan struct{}, 1)}
	}
	return err
}

// parseServers returns the URLs in an address, which has commas between them.
func parseServers(address string) (urls []string, err error) {
	for one := range strings.SplitSeq(address, ",") {
		one = strings.TrimSpace(one)
		if !strings.Contains(one, "://") {
			one = "http://" + one
		}
		if u, err := url.Parse(one); err != nil {
			return nil, err
		} else if u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("%q is not the address of a server: want one like http://127.0.0.1:7070", one)
		}
		urls = append(urls, strings.TrimRight(one, "/"))
	}
	return urls, nil
}

// current returns the URL of the node in use, and its number for useNext.
func (s *servers) current() (base string, used uint32) {
	used = s.used.Load()
	return s.urls[int(used)%len(s.urls)], used
}

// has reports whether a URL is that of one of the nodes.
func (s *servers) has(base string) bool { return slices.Contains(s.urls, base) }

// useNext makes the connection use the next node, unless another request has done so.
func (s *servers) useNext(used uint32) { s.used.CompareAndSwap(used, used+1) }

// replace makes the connection use the node with an index, if it still uses the one at base.
func (s *servers) replace(base string, index int) {
	if current, used := s.current(); current == base {
		count := uint32(len(s.urls))
		s.used.CompareAndSwap(used, used-used%count+count+uint32(index))
	}
}
