package record

import "github.com/perigee-sched/perigee/api"

// Edition returns the edition of a deploy's defaults.
func (d *Deploy) Edition() api.DefaultsEdition { return api.DefaultsEdition(d.GetDefaults()) }

// ExecutorRelease returns the version of a task's executor. It is zero until that has reported.
func (t *Task) ExecutorRelease() api.ExecutorVersion {
	if t.Started && t.ExecutorProtocol == 0 {
		return api.ExecutorVersion{Protocol: api.ProtocolUnversioned}
	}
	return api.ExecutorVersion{Version: t.GetExecutorVersion(), Protocol: api.ExecutorProtocol(t.ExecutorProtocol)}
}
