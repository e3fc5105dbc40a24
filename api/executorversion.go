package api

import "cmp"

// ExecutorProtocol numbers the contract between schedulers and executors: Definition, Report and their messages. Raise
// it when an earlier executor would misread a definition. Support for a protocol lasts at least six months after the
// release of its successor.
type ExecutorProtocol uint32

// The protocols.
const (
	ProtocolRetired     ExecutorProtocol = 1 // of executors before a514cb21, as far as a task's record shows
	ProtocolUnversioned ExecutorProtocol = 2 // of a514cb21 and 7f30900c, which report neither version nor protocol
	ProtocolCurrent     ExecutorProtocol = 3

	oldestSupportedProtocol = ProtocolUnversioned
)

// ExecutorSignature is a text in every executor with ProtocolCurrent. A scheduler looks for it in the file that it
// serves, which may be for another architecture, and so cannot be asked.
const ExecutorSignature = "perigee-executor with protocol 3;"

// IsSupported reports whether all features work for a task with such an executor. Status updates and kills work with
// every protocol.
func (p ExecutorProtocol) IsSupported() bool { return p >= oldestSupportedProtocol }

// ExecutorVersion identifies the executor of a task.
type ExecutorVersion struct {
	// Version of the program; absent for those up to release 7f30900c, which do not report it.
	Version string `json:"version,omitempty"`
	// Number of its protocol with the schedulers.
	Protocol ExecutorProtocol `json:"protocol"`
}

// String returns the version for people, or "" for the zero value.
func (v ExecutorVersion) String() string {
	switch v.Protocol {
	case 0:
		return ""
	case ProtocolRetired:
		return "older than 7f30900c"
	}
	return cmp.Or(v.Version, "7f30900c or older")
}
