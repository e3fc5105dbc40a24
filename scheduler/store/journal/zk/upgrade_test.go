package zk

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

func content(t *testing.T, s session, node string) string {
	t.Helper()
	b, _, err := s.Get(node)
	require.NoError(t, err)
	return string(b)
}

func setContent(t *testing.T, s session, node, text string) {
	t.Helper()
	_, err := s.Set(node, []byte(text), -1)
	require.NoError(t, err)
}

// openReleased opens a journal as release 7f30900c creates it.
func openReleased(t *testing.T) (open func() *Journal, s session) {
	client := connect(t, server.Chroot(t))
	openOn(t, client)
	s = sessionOf(t, client)
	setContent(t, s, layoutNode, "perigee journal, layout 1\n")
	setContent(t, s, epochNode, "0")
	return func() *Journal { return openOn(t, client) }, s
}

func requireOutdated(t *testing.T, j *Journal, want bool) {
	t.Helper()
	isOutdated, err := j.IsOutdated(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, isOutdated)
}

func TestUpgrade_ShutsOutEarlierReleases(t *testing.T) {
	t.Parallel()
	open, s := openReleased(t)
	j := open()
	at := lead(t, j)
	requireOutdated(t, j, true)
	require.Equal(t, "1", content(t, s, epochNode), "the release can still lead")

	require.NoError(t, j.Upgrade(t.Context()))
	requireOutdated(t, j, false)
	require.Equal(t, "perigee journal, layout 3\n", content(t, s, layoutNode))
	fill(t, j, at, 1)
	require.Equal(t, journal.Position{Epoch: 2, Index: 2}, lead(t, open()))

	_, err := strconv.ParseUint(content(t, s, epochNode), 10, 64)
	require.Error(t, err, "the release cannot lead")
	entry := new(record.Entry)
	require.NoError(t, proto.Unmarshal([]byte(content(t, s, logPath(1)))[entryHeaderBytes:], entry))
	mark := entry.Puts[len(entry.Puts)-1]
	require.Contains(t, mark.Key, "upgrade this scheduler")
	require.Error(t, proto.Unmarshal(mark.Value, record.New(mark.Key)), "the release cannot follow")
}

func TestUpgrade_IsFenced(t *testing.T) {
	t.Parallel()
	open, _ := openReleased(t)
	deposed := open()
	lead(t, deposed)
	lead(t, open())
	require.ErrorIs(t, deposed.Upgrade(t.Context()), journal.ErrFenced)
	requireOutdated(t, deposed, true)
}

func TestLead_RefusesALayoutThatWasRaisedSinceOpen(t *testing.T) {
	t.Parallel()
	open, s := openReleased(t)
	j := open()
	newer := fmt.Sprintf(epochFormat, 7, layoutVersion+1)
	setContent(t, s, epochNode, newer)
	_, err := j.Lead(t.Context(), new(recorder))
	require.ErrorAs(t, err, new(*journal.LayoutError))
	require.Equal(t, newer, content(t, s, epochNode), "the newer leader is not fenced")
}
