package record

import (
	"strconv"
	"strings"
	"unique"

	"github.com/perigee-sched/perigee/api"
)

// Edition returns the edition of a deploy's defaults.
func (d *Deploy) Edition() api.DefaultsEdition { return api.DefaultsEdition(d.GetDefaults()) }

// ExecutorRelease returns the version of a task's executor. It is zero until that has reported.
func (t *Task) ExecutorRelease() api.ExecutorVersion {
	if t.Started && t.ExecutorVersion == nil {
		return api.ExecutorVersion{Protocol: api.ProtocolUnversioned}
	}
	digits, version, _ := strings.Cut(t.GetExecutorVersion(), " ")
	protocol, _ := strconv.ParseUint(digits, 10, 32) // 0 if there are none
	return api.ExecutorVersion{Version: version, Protocol: api.ExecutorProtocol(protocol)}
}

// SetExecutorRelease records the version of a task's executor. Tasks with the same version share its text.
func (t *Task) SetExecutorRelease(v api.ExecutorVersion) {
	text := strconv.FormatUint(uint64(v.Protocol), 10) + " " + v.Version
	t.ExecutorVersion = new(unique.Make(text).Value())
}
