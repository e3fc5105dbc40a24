package rollup

import (
	"context"
	"sync"
)

// AllShards selects every shard of a bucket.
const AllShards = -1

// Source provides buckets: a Store, or another scheduler.
type Source interface {
	// UsageHeaders returns the headers of all buckets, in any order.
	UsageHeaders(ctx context.Context) ([]Header, error)
	// LoadUsage calls yield with each of the buckets that exists, in any order, until it fails. The buckets have at
	// least the given shard, and the header of the same version. yield must neither change them nor use the Source.
	LoadUsage(ctx context.Context, keys []Key, shard int, yield func(*Bucket) error) error
}

// Store holds buckets.
type Store interface {
	Source
	// PutUsage atomically stores a bucket if it supersedes the stored version.
	PutUsage(ctx context.Context, b *Bucket) error
	// DeleteUsage deletes a bucket if it exists.
	DeleteUsage(ctx context.Context, key Key) error
}

// Memory is the Store of a scheduler without a history. The zero value is empty.
type Memory struct {
	mu      sync.RWMutex
	buckets map[Key]*Bucket
}

// UsageHeaders implements Source.
func (m *Memory) UsageHeaders(context.Context) ([]Header, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	all := make([]Header, 0, len(m.buckets))
	for _, b := range m.buckets {
		all = append(all, b.Header)
	}
	return all, nil
}

// LoadUsage implements Source.
func (m *Memory) LoadUsage(_ context.Context, keys []Key, _ int, yield func(*Bucket) error) error {
	for _, key := range keys {
		m.mu.RLock()
		b := m.buckets[key]
		m.mu.RUnlock()
		if b == nil {
			continue
		}
		if err := yield(b); err != nil {
			return err
		}
	}
	return nil
}

// PutUsage implements Store.
func (m *Memory) PutUsage(_ context.Context, b *Bucket) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.buckets == nil {
		m.buckets = map[Key]*Bucket{}
	}
	if old := m.buckets[b.Key]; old == nil || b.Supersedes(old.Header) {
		m.buckets[b.Key] = b
	}
	return nil
}

// DeleteUsage implements Store.
func (m *Memory) DeleteUsage(_ context.Context, key Key) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.buckets, key)
	return nil
}
