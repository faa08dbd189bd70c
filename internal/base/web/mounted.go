package web

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"reflect"
	"strings"
	"sync"
)

// This file has what a handler needs in a server other than that of net/http (docs/design/access.md#mounted-handlers).

// Detached returns a handler that gives next a copy of each request, so that next may keep its strings and its
// context. fasthttp uses the memory of both for another request as soon as a handler has returned.
func Detached(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isOfStandardServer(w) {
			next.ServeHTTP(w, r)
			return
		}

		ctx := &borrowedContext{Context: r.Context()}
		defer ctx.release()
		next.ServeHTTP(w, cloneRequest(ctx, r))
	})
}

// isOfStandardServer reports whether a writer is that of the server of net/http, whose requests need no copy. The
// context cannot tell, because adaptors can be nested and pass on its values. Neither can the package of the type
// alone, because http.TimeoutHandler wraps the writer of any server. In doubt, the request is copied.
func isOfStandardServer(w http.ResponseWriter) bool {
	name := typeNameIn("net/http", w)
	return name == "response" || name == "http2responseWriter"
}

// typeNameIn returns the name of the type that a writer points to, or "" unless that belongs to a package.
func typeNameIn(path string, w http.ResponseWriter) string {
	t := reflect.TypeOf(w)
	if t == nil || t.Kind() != reflect.Pointer || t.Elem().PkgPath() != path {
		return ""
	}
	return t.Elem().Name()
}

// cloneRequest is like Request.Clone, but also copies the bytes of strings. It leaves out the parts that no handler
// of Holdfast reads. The body needs no copy, because reading it makes one.
func cloneRequest(ctx context.Context, original *http.Request) *http.Request {
	r := original.WithContext(ctx)
	r.URL = new(*r.URL)
	r.URL.User = nil
	r.Trailer = nil
	r.MultipartForm = nil

	for _, text := range [...]*string{
		&r.Method, &r.Proto, &r.Host, &r.RemoteAddr, &r.RequestURI, &r.Pattern,
		&r.URL.Scheme, &r.URL.Opaque, &r.URL.Host, &r.URL.Path, &r.URL.RawPath, &r.URL.RawQuery, &r.URL.Fragment, &r.URL.RawFragment,
	} {
		*text = strings.Clone(*text)
	}
	r.TransferEncoding = cloneStrings(r.TransferEncoding)
	r.Header = CloneValues(r.Header)
	r.Form = CloneValues(r.Form)
	r.PostForm = CloneValues(r.PostForm)
	return r
}

// CloneValues copies a header or a form, including the bytes of its strings.
func CloneValues(values map[string][]string) map[string][]string {
	if values == nil {
		return nil
	}
	clone := make(map[string][]string, len(values))
	for name, list := range values {
		clone[strings.Clone(name)] = cloneStrings(list)
	}
	return clone
}

func cloneStrings(list []string) (clone []string) {
	for _, text := range list {
		clone = append(clone, strings.Clone(text))
	}
	return clone
}

// borrowedContext has the values of a request's context until the request has ended. Work that outlasts the
// request, such as a long count, would otherwise read those of the next one while they are written.
type borrowedContext struct {
	context.Context

	mu       sync.RWMutex
	released bool
}

// Value implements context.Context.
func (c *borrowedContext) Value(key any) any {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.released {
		return nil
	}
	return c.Context.Value(key)
}

func (c *borrowedContext) release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.released = true
}

// contextDepthMax bounds the search through the parents of a context. Each middleware adds only a few.
const contextDepthMax = 1000

// LocalAddr returns the address at which the request with a context and a writer has arrived, or nil if its server does not tell.
func LocalAddr(ctx context.Context, w http.ResponseWriter) net.Addr {
	if address, ok := ctx.Value(http.LocalAddrContextKey).(net.Addr); ok {
		if _, isTCP := address.(*net.TCPAddr); !isTCP && isPlaceholder(address) {
			return nil
		}
		return address
	}

	// The context of fasthttp has a method instead, which any middleware hides by deriving another context.
	for depth := 0; ctx != nil && depth < contextDepthMax; depth++ {
		if conn, ok := ctx.(interface{ LocalAddr() net.Addr }); ok && belongsToRequest(ctx, w) {
			address := conn.LocalAddr()
			if tcp, isTCP := address.(*net.TCPAddr); isTCP && tcp.Port == 0 {
				return nil // there is no socket, as in Fiber's app.Test
			}
			return address
		}
		ctx = parentOf(ctx)
	}
	return nil
}

// isPlaceholder reports whether an address is one such as 0.0.0.0:0, at which no socket receives anything.
func isPlaceholder(address net.Addr) bool {
	parsed := addrPortOf(address)
	return parsed.Port() == 0 && parsed.Addr().IsUnspecified()
}

// belongsToRequest reports whether a context with an address may be that of the server which has got a request. With a
// recorder, the program has made the request itself, perhaps within a session of another protocol. But middleware
// also uses recorders as buffers, so the context of fasthttp always counts.
func belongsToRequest(ctx context.Context, w http.ResponseWriter) bool {
	_, isOfFasthttp := ctx.(interface{ ConnRequestNum() uint64 })
	return isOfFasthttp || typeNameIn("net/http/httptest", w) != "ResponseRecorder"
}

// parentOf returns the context that another one embeds, or nil. Package context has no function for that.
func parentOf(ctx context.Context) context.Context {
	value := reflect.Indirect(reflect.ValueOf(ctx))
	if value.Kind() != reflect.Struct {
		return nil
	}
	field, found := value.Type().FieldByName("Context")
	if !found {
		return nil
	}
	embedded, err := value.FieldByIndexErr(field.Index)
	if err != nil {
		return nil
	}
	parent, _ := embedded.Interface().(context.Context)
	return parent
}

// IsIP reports whether an address has an IP address and a port, unlike that of a Unix socket or a pipe.
func IsIP(address net.Addr) bool {
	if _, isTCP := address.(*net.TCPAddr); isTCP {
		return true
	}
	return addrPortOf(address).IsValid()
}

// addrPortOf returns the IP address and the port of an address, or the zero value if it has none.
func addrPortOf(address net.Addr) netip.AddrPort {
	text := address.String()
	if !strings.Contains(text, ":") { // the parser's error would cost each request of a Unix socket an allocation
		return netip.AddrPort{}
	}
	parsed, _ := netip.ParseAddrPort(text) // it is zero after an error
	return parsed
}
