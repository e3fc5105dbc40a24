package history

import (
	"database/sql"
	"errors"
	"fmt"
	"maps"
)

// nameCache maps recently used names to their numbers. Only the writer uses it.
type nameCache struct {
	jobs   map[string]int64
	agents map[agent]int64
}

// maxCached limits the names of each kind.
const maxCached = 100_000

func newNameCache() nameCache { return nameCache{jobs: map[string]int64{}, agents: map[agent]int64{}} }

// merge copies the entries of from into c, first clearing any map that exceeds maxCached.
func (c *nameCache) merge(from nameCache) {
	if len(c.jobs) > maxCached {
		clear(c.jobs)
	}
	if len(c.agents) > maxCached {
		clear(c.agents)
	}
	maps.Copy(c.jobs, from.jobs)
	maps.Copy(c.agents, from.agents)
}

// job implements names.
func (b *batch) job(name string) (int64, error) {
	return numberOf(b.names.jobs, b.newNames.jobs, name, func() (int64, error) {
		return b.intern(`SELECT n FROM jobs WHERE name = ?`, `INSERT INTO jobs (name) VALUES (?) RETURNING n`, name)
	})
}

// agent implements names.
func (b *batch) agent(a agent) (int64, error) {
	return numberOf(b.names.agents, b.newNames.agents, a, func() (int64, error) {
		return b.intern(`SELECT n FROM agents WHERE agent = ? AND host = ? AND url = ? AND root = ?`,
			`INSERT INTO agents (agent, host, url, root) VALUES (?, ?, ?, ?) RETURNING n`, a.id, a.host, a.url, a.root)
	})
}

// numberOf returns the number of name from either cache, or else loads it and adds it to fresh.
func numberOf[K comparable](known, fresh map[K]int64, name K, load func() (int64, error)) (int64, error) {
	if n, ok := known[name]; ok {
		return n, nil
	}
	if n, ok := fresh[name]; ok {
		return n, nil
	}
	n, err := load()
	if err == nil {
		fresh[name] = n
	}
	return n, err
}

// intern returns the number of a name, and inserts the name if it is new.
func (b *batch) intern(find, insert string, args ...any) (n int64, err error) {
	err = b.scanRow(find, args, &n)
	if errors.Is(err, sql.ErrNoRows) {
		err = b.scanRow(insert, args, &n)
	}
	if err != nil {
		return 0, fmt.Errorf("assign an ID to a name in history: %w", err)
	}
	return n, nil
}
