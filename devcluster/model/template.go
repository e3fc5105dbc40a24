package model

import (
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// template is a task or an executor without its IDs and names. Decoded, that part takes kilobytes, and it is usually
// the same for many tasks, which therefore share it. It is never modified.
type template[T any] struct {
	message T
	bag     bag // of the message's resources
}

// templates interns templates by their encoding.
type templates[T any] struct {
	byEncoding map[string]*template[T]
	size       int // of the keys
}

// maxTemplateBytes bounds the keys of templates. When it is reached, all are evicted, which only ends their sharing
// with later tasks.
const maxTemplateBytes = 16 << 20

func (ts *templates[T]) intern(encoded []byte, message *T, resources []mesos.Resource) *template[T] {
	if t := ts.byEncoding[string(encoded)]; t != nil {
		return t
	}
	if ts.byEncoding == nil || ts.size+len(encoded) > maxTemplateBytes {
		ts.byEncoding, ts.size = map[string]*template[T]{}, 0
	}
	t := &template[T]{*message, bagOf(resources, "")}
	ts.byEncoding[string(encoded)] = t
	ts.size += len(encoded)
	return t
}

// internExecutor returns an equal ExecutorInfo that shares memory with similar ones, and its resources.
func (m *Model) internExecutor(info *mesos.ExecutorInfo) (*mesos.ExecutorInfo, bag) {
	e := *info
	e.ExecutorID, e.Name, e.Source = mesos.ExecutorID{}, nil, nil
	t := m.executorTemplates.intern(m.encodeScratch(&e), &e, e.Resources)
	e = t.message
	e.ExecutorID, e.Name, e.Source = info.ExecutorID, info.Name, info.Source
	if e.Name != nil && e.Source != nil && *e.Name == *e.Source {
		e.Source = e.Name
	}
	return &e, t.bag
}

// sizedEncoder is a generated protobuf message.
type sizedEncoder interface {
	Size() int
	MarshalTo([]byte) (int, error)
}

// encodeScratch is like encode, but its result is valid only until the next call.
func (m *Model) encodeScratch(e sizedEncoder) []byte {
	n := e.Size()
	m.scratch = slices.Grow(m.scratch[:0], n)[:n]
	if _, err := e.MarshalTo(m.scratch); err != nil {
		panic(err)
	}
	return m.scratch
}
