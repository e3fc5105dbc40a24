package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	journalzk "github.com/perigee-sched/perigee/scheduler/store/journal/zk"
	"github.com/perigee-sched/perigee/scheduler/store/storage"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// zooKeeperTimeout is how long to wait for a session.
const zooKeeperTimeout = 8 * time.Second

// checkZooKeeperJournal checks the servers, and opens the journal like a scheduler does.
func (d *doctor) checkZooKeeperJournal(ctx context.Context, servers []string, path string) []Finding {
	findings := checkEnsemble(servers, "journal.url", zookeeper.TLS(d.Config.Journal.TLS))
	if worstStatus(findings) == Failed {
		return findings
	}
	ctx, cancel := context.WithTimeout(ctx, zooKeeperTimeout)
	defer cancel()
	store, err := storage.Connect(ctx, d.Config, d.log)
	if err != nil {
		return append(findings, failed("correct the servers", "%v", err))
	}
	defer store.Close()
	c := d.Config.Journal
	if s, err := store.ZooKeeper.Session(ctx); err == nil && s.Timeout() != c.SessionTimeout.Std() {
		findings = append(findings,
			warning("set minSessionTimeout and maxSessionTimeout of ZooKeeper so that they allow it, "+
				"or correct journal.session_timeout",
				"ZooKeeper grants sessions of %s where journal.session_timeout asks for %s: "+
					"standbys take over after that",
				api.Duration(s.Timeout()), c.SessionTimeout))
	}
	j, err := store.Open(ctx, storage.Join)
	findings = append(findings, checkRequestSize(ctx, store.ZooKeeper)...)
	if err != nil {
		return append(findings, openFailure(err))
	}
	_ = j.Close() // opened only to check it
	d.members, err = store.Members(ctx)
	if err != nil {
		findings = append(findings,
			warning("correct the access lists of the znodes", "the other schedulers are not known: %v", err))
	}
	return append(findings, passed("%s holds the journal of cluster %s", path, d.Config.Cluster))
}

// checkRequestSize probes jute.maxbuffer. It leaves other errors to the opening of the journal.
func checkRequestSize(ctx context.Context, c *zookeeper.Client) []Finding {
	s, err := c.Session(ctx)
	if err != nil {
		return nil
	}
	size, err := s.Fit(journalzk.MaxMultiBytes)
	if err != nil || size == journalzk.MaxMultiBytes {
		return nil
	}
	return []Finding{warning("raise it to its default of 1MiB on all servers",
		"ZooKeeper's jute.maxbuffer is low: large writes are slower, because they are split into parts of %s",
		api.Bytes(size))}
}

func openFailure(err error) Finding {
	var missing *journalzk.MissingError
	switch {
	case errors.As(err, &missing) && len(missing.Holds) == 0 && len(missing.Near) == 0:
		return warning("for a new cluster, use `perigee state create`; otherwise correct journal.url", "%v", missing)
	case errors.As(err, &missing):
		return failed("correct the path in journal.url; only to create another cluster there, "+
			"use `perigee state create`", "%v", missing)
	case errors.Is(err, zookeeper.ErrAuthRequired):
		return failed("let ZooKeeper accept digest or x509, and set journal.credentials or journal.tls.cert", "%v", err)
	case errors.Is(err, zookeeper.ErrNotPermitted):
		return failed("correct journal.credentials, or the access lists of the znodes", "%v", err)
	}
	return failed("see docs/operators/incidents.md#zookeeper-is-unavailable", "%v", err)
}

// checkEnsemble checks the state of each server. It only returns findings for servers that are not serving,
// and for servers that belong to different ensembles.
func checkEnsemble(servers []string, setting string, tls zookeeper.TLS) []Finding {
	found := make([]zookeeper.Server, len(servers))
	var wg sync.WaitGroup
	for i, address := range servers {
		wg.Go(func() { found[i] = zookeeper.Probe(address, tls) })
	}
	wg.Wait()
	serving := slices.IndexFunc(found, func(s zookeeper.Server) bool { return s.Problem == "" })
	var findings []Finding
	var standalone []string
	for _, s := range found {
		switch {
		case s.Problem != "" && serving < 0 && tls.Enabled:
			findings = append(findings,
				failed("correct "+setting+" or its settings for TLS: see docs/operators/zookeeper.md#tls",
					"ZooKeeper %s: %s", s.Address, s.Problem))
		case s.Problem != "" && serving < 0:
			findings = append(findings,
				failed(fmt.Sprintf("start ZooKeeper there, or correct %s; its port is 2181 by default", setting),
					"ZooKeeper %s: %s", s.Address, s.Problem))
		case s.Problem != "":
			findings = append(findings, warning("repair it before another server fails",
				"ZooKeeper %s: %s; the others serve", s.Address, s.Problem))
		case isOlderThan(s.Version, 3, 4):
			findings = append(findings,
				failed("upgrade it", "ZooKeeper %s has version %s, and Perigee needs 3.4 or later",
					s.Address, s.Version))
		case s.Mode == "standalone":
			standalone = append(standalone, s.Address)
		}
	}
	if len(standalone) > 0 && len(servers) > 1 {
		findings = append(findings,
			failed("list all of them as server.N in the zoo.cfg of each",
				"%s is standalone, and not one ensemble with the other servers of %s",
				strings.Join(standalone, ", "), setting))
	}
	return findings
}

// checkServerSets checks the ensemble in which instances are announced.
func (d *doctor) checkServerSets(context.Context) []Finding {
	c := d.Config.Announce
	if c.ZooKeeper == "" {
		return nil
	}
	servers, _, _ := strings.Cut(strings.TrimPrefix(c.ZooKeeper, "zk://"), "/")
	if found := checkEnsemble(strings.Split(servers, ","), "announce.zookeeper", zookeeper.TLS(c.TLS)); found != nil {
		return found
	}
	return []Finding{passed("ZooKeeper %s serves", servers)}
}
