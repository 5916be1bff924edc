import { signIn } from './api.ts'
import { textIn, useSubmit } from './forms.tsx'
import { Failure } from './parts.tsx'

export function SignIn({ why }: { why: string }) {
  const { submit, failure, isBusy } = useSubmit(async (form) => {
    await signIn({ user: textIn(form, 'user'), password: textIn(form, 'password') })
    // A reload drops the cached data of the previous user.
    location.reload()
    return ''
  })
  return (
    <main class="locked">
      <h1>Grapevine</h1>
      <p>{why}</p>
      <form onSubmit={submit}>
        <label>
          User <input name="user" required autocomplete="username" />
        </label>
        <label>
          Password <input name="password" type="password" required autocomplete="current-password" />
        </label>
        <Failure text={failure} />
        <button type="submit" class="main" disabled={isBusy}>
          Sign in
        </button>
      </form>
      <p>An access token can take the place of the password.</p>
      <p>
        Without a user, run <code>grapevine open</code> on the machine of the peer. The command opens the web console
        with a sign-in link that works once.
      </p>
    </main>
  )
}
