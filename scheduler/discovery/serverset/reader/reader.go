// Package reader reads ServerSets for tests. It is as strict as real clients and returns an error for
// anything that one of them would misread.
//
// It simulates Finagle, which caches a member for as long as a znode of that name exists; Prometheus,
// which treats all JSON below a path as members; Synapse, which reads the content of a ServerSet's own
// znode as configuration; and Aurora's Python client, which expects a number in a member's name.
package reader

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

// Endpoint is the address of an instance.
type Endpoint struct {
	Host string `json:"host"`
	Port int32  `json:"port"`
}

// String returns host:port.
func (e Endpoint) String() string { return fmt.Sprintf("%s:%d", e.Host, e.Port) }

// Member is an instance in a ServerSet, like Twitter's ServiceInstance.
type Member struct {
	Name       string              `json:"-"`
	Service    Endpoint            `json:"serviceEndpoint"`
	Additional map[string]Endpoint `json:"additionalEndpoints"`
	Status     string              `json:"status"`
	Shard      *int32              `json:"shard"`
	Metadata   map[string]string   `json:"metadata"`
}

// Reader reads from one ZooKeeper server. It is safe for concurrent use.
type Reader struct {
	conn *zk.Conn

	mu    sync.Mutex
	cache map[string]map[string]Member // cache by ServerSet and name, like Finagle's
}

// Connect returns a Reader with its own connection and watches.
func Connect(server string) (*Reader, error) {
	conn, _, err := zk.Connect([]string{server}, 10*time.Second, zk.WithLogInfo(false))
	if err != nil {
		return nil, err
	}
	return &Reader{conn: conn, cache: map[string]map[string]Member{}}, nil
}

// Close closes the connection.
func (r *Reader) Close() { r.conn.Close() }

// ErrNotFound means that a ServerSet does not exist.
var ErrNotFound = errors.New("no such ServerSet")

// Members returns the members of a ServerSet, sorted by shard and name, and a channel that receives an
// event when they change.
func (r *Reader) Members(set string) ([]Member, <-chan zk.Event, error) {
	names, _, changed, err := r.conn.ChildrenW(set)
	if errors.Is(err, zk.ErrNoNode) {
		exists, _, changed, err := r.conn.ExistsW(set)
		if exists { // created meanwhile
			return r.Members(set)
		}
		return nil, changed, errors.Join(ErrNotFound, err)
	}
	if err != nil {
		return nil, nil, err
	}
	err = r.checkEmpty(set)
	if errors.Is(err, zk.ErrNoNode) { // removed meanwhile
		return r.Members(set)
	}
	if err != nil {
		return nil, nil, err
	}
	r.mu.Lock()
	cached := r.cache[set]
	r.mu.Unlock()
	all, current := make([]Member, 0, len(names)), make(map[string]Member, len(names))
	for _, name := range names {
		m, ok := cached[name]
		if !ok {
			m, err = r.readMember(path.Join(set, name))
		}
		if errors.Is(err, zk.ErrNoNode) {
			err = nil
			continue // removed meanwhile
		}
		if err != nil {
			return nil, nil, err
		}
		all, current[name] = append(all, m), m
	}
	r.mu.Lock()
	r.cache[set] = current
	r.mu.Unlock()
	slices.SortFunc(all, func(a, b Member) int {
		if *a.Shard != *b.Shard {
			return int(*a.Shard - *b.Shard)
		}
		return strings.Compare(a.Name, b.Name)
	})
	return all, changed, nil
}

// checkEmpty checks that a znode has no content.
func (r *Reader) checkEmpty(p string) error {
	data, _, err := r.conn.Get(p)
	if err == nil && len(data) > 0 {
		return fmt.Errorf("%s has content, which Synapse would read as configuration: %q", p, data)
	}
	return err
}

func (r *Reader) readMember(p string) (Member, error) {
	data, stat, err := r.conn.Get(p)
	if err != nil {
		return Member{}, err
	}
	if stat.Version != 0 {
		return Member{}, fmt.Errorf("%s was changed, which Finagle would not notice", p)
	}
	m, err := Parse(path.Base(p), data)
	if err != nil {
		return Member{}, fmt.Errorf("%s: %w", p, err)
	}
	return m, nil
}

// Parse parses a member.
func Parse(name string, data []byte) (Member, error) {
	m := Member{Name: name}
	digits, ok := strings.CutPrefix(name, "member_")
	if !ok {
		return m, errors.New("is not named as a member")
	}
	if n, err := strconv.ParseInt(digits, 10, 64); err != nil || fmt.Sprintf("%010d", n) != digits {
		return m, errors.New("has a name that Aurora's clients cannot read")
	}
	in := json.NewDecoder(bytes.NewReader(data))
	in.DisallowUnknownFields()
	if err := in.Decode(&m); err != nil {
		return m, err
	}
	if m.Status != "ALIVE" || m.Shard == nil || *m.Shard < 0 || m.Additional == nil {
		return m, fmt.Errorf("lacks something: %s", data)
	}
	for _, e := range append(slices.Collect(values(m.Additional)), m.Service) {
		if e.Host == "" || e.Port < 1 || e.Port > 65535 {
			return m, fmt.Errorf("has no address: %s", data)
		}
	}
	return m, nil
}

func values(m map[string]Endpoint) func(func(Endpoint) bool) {
	return func(yield func(Endpoint) bool) {
		for _, e := range m {
			if !yield(e) {
				return
			}
		}
	}
}

// Targets returns the targets that Prometheus would scrape for a path: it reads everything below and
// treats all JSON as members.
func (r *Reader) Targets(p string) ([]string, error) {
	var out []string
	data, _, err := r.conn.Get(p)
	if err != nil {
		return nil, err
	}
	var m struct {
		ServiceEndpoint struct {
			Host string
			Port int
		}
	}
	if json.Unmarshal(data, &m) == nil {
		out = append(out, fmt.Sprintf("%s:%d", m.ServiceEndpoint.Host, m.ServiceEndpoint.Port))
	}
	names, _, err := r.conn.Children(p)
	for _, name := range names {
		below, err := r.Targets(path.Join(p, name))
		if errors.Is(err, zk.ErrNoNode) {
			continue // removed meanwhile
		}
		if err != nil {
			return nil, err
		}
		out = append(out, below...)
	}
	slices.Sort(out)
	return out, err
}

// Await reads a ServerSet on every change until wanted returns true. After the timeout, the error
// describes its last state. If the ServerSet does not exist, wanted is called without members.
func (r *Reader) Await(set string, timeout time.Duration, wanted func([]Member) bool) error {
	deadline := time.After(timeout)
	for {
		members, changed, err := r.Members(set)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		if wanted(members) {
			return nil
		}
		select {
		case <-changed:
		case <-deadline:
			return fmt.Errorf("%s is not as wanted after %v: it has %v", set, timeout, members)
		}
	}
}
