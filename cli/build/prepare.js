/**
 * Builds the package where it is installed from git: `npm install git+URL` runs `prepare` and nothing else. Plain JavaScript, because npm may
 * run it on a Node that reads no TypeScript.
 */
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'

/** `npm ci` and `npm cit` are for a clone, whose sources run as they are. */
const isClone = /\bci\b/.test(process.env.npm_command ?? '')
const canBuild = existsSync('node_modules/typescript')
if (!isClone && canBuild && !existsSync('dist')) execSync('npm run build', { stdio: 'inherit' })
