package fsm

import (
	"io"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/jobs"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// Backups are kept in more places than data directories are, so their reader must not be able to
// act for a holder. A backup is a snapshot with these differences:
//
//   - Sessions and waiters, which no recovery uses, have no secrets and no proofs. They also lack
//     the hashes of their commands, which can be reversed to the proofs in those commands, and
//     there are no tombstones, some of which are derived from secrets.
//   - The proofs of sessionless grants and of runs, which a recovery keeps, are salted hashes.
//
// The values of Redis keys and Terraform locks stay readable, because their clients read them.

// secretCoders code the records that can contain credentials.
type secretCoders struct {
	session func(*codec.Coder[[]byte], *session)
	grant   func(*codec.Coder[[]byte], *grant)
	waiter  func(*codec.Coder[[]byte], *waiter)
	job     func(*codec.Coder[[]byte], *jobs.Job)
}

// WriteBackup is like WriteTo, but writes nothing with which a reader could act for a holder.
// Restore reads the result, which is fit only for a recovery. Equal states write equal backups, so
// that a recovery from a second backup of one disk resumes the first.
func (v *View) WriteBackup(w io.Writer) (int64, error) {
	public := *v
	public.tombstonesByEnd = ordered.New(tombstoneLess)
	b := backupCoder{ids: v.numberIdentities(), chain: v.chain}
	return public.write(w, b.ids, secretCoders{b.codeSession, b.codeGrant, b.codeWaiter, b.codeJob})
}

// A backupCoder encodes records without their credentials.
type backupCoder struct {
	ids   *identityTable
	chain uint64
}

// salt returns a salt that differs between records, backups and clusters.
func (b backupCoder) salt(record uint64) uint64 { return codec.Mix(b.chain, record) }

func (b backupCoder) codeSession(x *codec.Coder[[]byte], ss *session) {
	public := *ss
	//fault:backup-has-secrets skip
	public.secret = api.Secret{}
	public.nonce = api.Nonce{Lo: uint64(ss.id)}
	//fault:backup-has-command-hashes skip
	public.window = window{}
	b.ids.codeSession(x, &public)
}

func (b backupCoder) codeWaiter(x *codec.Coder[[]byte], w *waiter) {
	public := *w
	public.proof, public.hash = 0, 0
	b.ids.codeWaiter(x, &public)
}

func (b backupCoder) codeGrant(x *codec.Coder[[]byte], g *grant) {
	public, t := *g, *g.terms
	//fault:backup-has-proofs skip
	t.proof = t.proof.Hashed(b.salt(uint64(g.id)))
	public.terms = &t
	b.ids.codeGrant(x, &public)
}

func (b backupCoder) codeJob(x *codec.Coder[[]byte], j *jobs.Job) {
	jobs.Code(x, j.WithHashedProofs(b.salt))
}
