package zk

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	zklib "github.com/go-zookeeper/zk"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// Znodes of a journal.
const (
	layoutNode   = "layout"
	clusterNode  = "cluster"
	epochNode    = "epoch"
	manifestNode = "manifest"
	logNode      = "log"      // parent of the entries
	snapshotNode = "snapshot" // parent of the snapshots' chunks and tables
	electionNode = "election" // belongs to lease/zk
	membersNode  = "members"  // belongs to lease/zk
)

func logPath(index uint64) string { return fmt.Sprintf("%s/%010d", logNode, index) }

func snapshotPath(name string) string { return snapshotNode + "/" + name }

func corruptf(path, format string, args ...any) error {
	return &journal.CorruptError{File: path, Reason: fmt.Sprintf(format, args...)}
}

// checkOrCreate checks that the path holds a writable journal of the right cluster, or creates one.
func checkOrCreate(s session, o Options) (created bool, err error) {
	if o.Cluster == "" && !o.ReadOnly {
		return false, errors.New("the cluster's name is not given")
	}
	for {
		b, _, err := s.Get(layoutNode)
		if err == nil {
			if _, err := parseLayout(s.Path(layoutNode), b); err != nil {
				return false, err
			}
			if err := checkCluster(s, o.Cluster); err != nil {
				return false, err
			}
			if !o.Restore {
				if err := checkRestoreFinished(s); err != nil {
					return false, err
				}
			}
			if o.ReadOnly {
				return created, nil
			}
			return created, checkWritable(s, o.Cluster)
		}
		if !errors.Is(err, zklib.ErrNoNode) {
			return false, fmt.Errorf("read %s: %w", s.Path(layoutNode), err)
		}
		others, err := foreignNodes(s)
		if errors.Is(err, zklib.ErrNodeExists) {
			continue
		}
		if err != nil {
			return false, err
		}
		if !o.Create || len(others) > 0 { // never create a journal next to other data
			return false, &MissingError{Path: s.Path(""), Holds: others}
		}
		// If another scheduler creates the journal first, the next round finds it.
		if err = create(s, o); err != nil && !errors.Is(err, zklib.ErrNodeExists) {
			return false, err
		}
		created = err == nil
	}
}

// MissingError means that a path holds no journal.
type MissingError struct {
	Path  string
	Holds []string // names of other znodes there
	Near  []string // nearby paths that hold a journal
}

func (e *MissingError) Error() string {
	status := "is empty"
	if len(e.Holds) > 0 {
		status = "holds " + english.List(e.Holds, 10) + " but no journal"
	}
	near := "there is no journal nearby either"
	if len(e.Near) > 0 {
		near = "there is a journal nearby, in " + english.List(e.Near, 10)
	}
	return fmt.Sprintf("%s %s; %s", e.Path, status, near)
}

func checkCluster(s session, cluster string) error {
	found, err := readCluster(s)
	if err == nil && cluster != "" && found != cluster {
		err = fmt.Errorf("%s holds the journal of cluster %q, but this scheduler belongs to cluster %q: "+
			"give each cluster its own path", s.Path(""), found, cluster)
	}
	return err
}

func readCluster(s session) (string, error) {
	b, _, err := s.Get(clusterNode)
	if errors.Is(err, zklib.ErrNoNode) {
		return "", corruptf(s.Path(clusterNode), "the znode is missing")
	}
	if err != nil {
		return "", fmt.Errorf("read %s: %w", s.Path(clusterNode), err)
	}
	return strings.TrimSpace(string(b)), nil
}

// writableNode exists only within one multi.
const writableNode = logNode + "/writable"

// checkWritable checks that the credentials allow writes. It changes nothing.
func checkWritable(s session, cluster string) error {
	err := s.Multi(
		zookeeper.Set(clusterNode, []byte(cluster+"\n"), -1), // the same content
		zookeeper.Create(writableNode, nil),
		zookeeper.Delete(writableNode))
	if errors.Is(err, zookeeper.ErrNotPermitted) {
		return fmt.Errorf("%s is readable but not writable with these credentials: %w", s.Path(""), err)
	}
	return err
}

// foreignNodes returns the names of the znodes at a path without a journal, except the election's. If there is a
// journal after all, it returns zk.ErrNodeExists.
func foreignNodes(s session) ([]string, error) {
	names, err := s.Children("")
	if errors.Is(err, zklib.ErrNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.Path(""), err)
	}
	if slices.Contains(names, layoutNode) {
		return nil, zklib.ErrNodeExists // created concurrently
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(n string) bool { return n == electionNode || n == membersNode }), nil
}

// create makes an empty journal in one transaction, with the restore mark if it is opened for a restore.
func create(s session, o Options) error {
	m, err := (manifest{}).encode()
	if err != nil {
		return err
	}
	ops := []zookeeper.Op{
		zookeeper.Create(layoutNode, fmt.Appendf(nil, layoutFormat, layoutVersion)),
		zookeeper.Create(clusterNode, []byte(o.Cluster+"\n")),
		zookeeper.Create(epochNode, encodeEpoch(0, layoutVersion)),
		zookeeper.Create(manifestNode, m),
		zookeeper.Create(logNode, nil),
		zookeeper.Create(snapshotNode, nil),
	}
	if o.Restore {
		ops = append(ops, zookeeper.Create(restoringNode, nil))
	}
	if err := s.Multi(ops...); err != nil {
		return fmt.Errorf("create a journal in %s: %w", s.Path(""), err)
	}
	return nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

const checksumFormat = "crc32c %08x\n"

// appendChecksum appends a line with the checksum of body.
func appendChecksum(body []byte) []byte { return fmt.Appendf(body, checksumFormat, checksum(body)) }

func verifyChecksum(path string, b []byte) ([]byte, error) {
	i := bytes.LastIndex(b, []byte("crc32c "))
	if i < 0 || fmt.Sprintf(checksumFormat, checksum(b[:i])) != string(b[i:]) {
		return nil, corruptf(path, "the content does not match its checksum")
	}
	return b[:i], nil
}
