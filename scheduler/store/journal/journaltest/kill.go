package journaltest

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

const (
	childEnv   = "PERIGEE_JOURNALTEST_CHILD" // the storage's location
	killRounds = 15
)

// Child must be the first call in TestMain of a package that sets Location. In the process that the kill
// test starts, Child leads the journal, then appends and compacts until it is killed. In any other
// process it does nothing.
func Child(open func(location string) (journal.Journal, error)) {
	location := os.Getenv(childEnv)
	if location == "" {
		return
	}
	err := appendForever(location, open)
	fmt.Fprintln(os.Stderr, "child:", err)
	os.Exit(1)
}

// killGroup returns the group at a position. Parent and child generate the same one.
func killGroup(index, epoch uint64) []*record.Entry {
	group := randomGroup(rand.New(rand.NewPCG(index, epoch)), journal.Position{Epoch: epoch, Index: index})
	if index%11 == 0 {
		group[0].Puts = append(group[0].Puts, &record.Put{Key: "big", Value: make([]byte, 100<<10)})
	}
	return group
}

func appendForever(location string, open func(string) (journal.Journal, error)) error {
	j, err := open(location)
	if err != nil {
		return err
	}
	r := new(recorder)
	ctx := context.Background()
	at, err := j.Lead(ctx, r)
	if err != nil {
		return err
	}
	fmt.Printf("lead %d\n", at.Epoch)
	state := r.state()
	views := make(chan *view)
	var compactor errgroup.Group
	compactor.Go(func() error {
		for v := range views {
			if err := j.Compact(ctx, v); err != nil {
				return fmt.Errorf("compact: %w", err)
			}
		}
		return nil
	})
	for {
		group := killGroup(at.Index, at.Epoch)
		if err := j.Append(ctx, group); err != nil {
			return err
		}
		fmt.Printf("ack %d\n", lastIndex(group)) // os.Stdout is unbuffered
		at.Index = lastIndex(group) + 1
		applyTo(state, group)
		view := &view{index: lastIndex(group), records: map[string][]byte{}}
		maps.Copy(view.records, state)
		select {
		case views <- view:
		default:
		}
	}
}

// testKill repeatedly kills a process that appends. The journal must then hold everything that the
// process acknowledged, and at most one more group.
func testKill(t *testing.T, s *Storage) {
	skipUnless(t, s.Location != "", "name it to another process")
	var m model
	rng := rand.New(rand.NewPCG(16, 1))
	for round := range killRounds {
		epoch, acked := runAndKill(t, s.Location, rng)
		msg := fmt.Sprintf("round %d, killed after acknowledging entry %d", round, acked)
		for m.last() < acked {
			m.groups = append(m.groups, killGroup(m.last()+1, epoch))
		}
		j, at, r := open(t, s)
		if groups := r.groups(); len(groups) > 0 && lastIndex(groups[len(groups)-1]) > m.last() {
			m.groups = append(m.groups, killGroup(m.last()+1, epoch)) // not acknowledged, but may be durable
		}
		m.snapshots = nil // the child made its own; the indices show which entries were kept
		require.NoError(t, r.err, msg)
		kept := m.groups
		for len(kept) > 0 && len(r.groups()) > 0 && kept[0][0].GetIndex() < r.groups()[0][0].GetIndex() {
			kept = kept[1:]
		}
		requireGroups(t, kept, r.groups(), msg)
		requireState(t, m.state(m.last()), r.state(), msg)
		require.Equal(t, m.last()+1, at.Index, msg)
		require.Greater(t, at.Epoch, epoch, msg)
		require.NoError(t, j.Close())
	}
	require.Greater(t, m.last(), uint64(killRounds), "the children got to append")
}

// runAndKill runs the child and kills it at a random time. It returns the child's epoch and the last entry that it
// acknowledged.
func runAndKill(t *testing.T, location string, rng *rand.Rand) (epoch, acked uint64) {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^$")
	cmd.Env = append(os.Environ(), childEnv+"="+location)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	acks := rng.IntN(60)
	delay := time.Duration(rng.IntN(3000)) * time.Microsecond
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		var word, number string
		_, err := fmt.Sscan(lines.Text(), &word, &number)
		require.NoError(t, err)
		n, err := strconv.ParseUint(number, 10, 64)
		require.NoError(t, err)
		if word == "lead" {
			epoch = n
		} else {
			acked = n
		}
		if acks--; acks == 0 || word == "lead" && acks < 0 {
			time.AfterFunc(delay, func() { _ = cmd.Process.Kill() })
		}
	}
	require.Error(t, cmd.Wait(), "the child was killed")
	require.NotZero(t, epoch, "the child led")
	return epoch, acked
}
