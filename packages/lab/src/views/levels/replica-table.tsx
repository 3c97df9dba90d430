/**
 * A table with one column per replica. Each column shows the stored version, then the read result at each consistency
 * level.
 */
import { LEVELS, type Level } from '@polder/core/registers';
import type { JSX } from 'preact';
import { memberName } from '../../run/scene.ts';
import { nextWrite } from './client.ts';
import type { ReadResult, RegisterSnapshot, StoredVersion } from './register-cluster.ts';

const GUARANTEES: { readonly [level in Level]: string } = {
  weak: 'may be lost',
  eventual: 'arrives eventually',
  causal: 'you see what you wrote',
  strong: 'everybody sees it',
};

export interface TableProps {
  readonly snapshot: RegisterSnapshot;
  readonly isNarrow: boolean;
  /** The levels whose read results are shown. Default: all. */
  readonly levels?: readonly Level[];
  /** The read whose cell is highlighted. */
  readonly read?: { readonly member: number; readonly level: Level } | null;
  /** If set, the user cannot choose where to write. */
  readonly isReadOnly?: boolean;
}

export function ReplicaTable(props: TableProps): JSX.Element {
  const { snapshot, isNarrow, levels = LEVELS, read, isReadOnly = false } = props;
  const { versions, readResults } = snapshot;
  const half = versions.length / 2;
  return (
    <table>
      <caption class="unseen">Versions of x, and what a read would return for each level and replica</caption>
      <thead>
        <tr>
          {!isNarrow && <td class="corner">has {!isReadOnly && <small>its tag: time and writer</small>}</td>}
          {versions.map((version, i) => (
            <th key={i} scope="col">
              {isReadOnly ? <span class="replica-disc">{memberName(i + 1)}</span> : <ReplicaButton member={i + 1} />}
              <Version
                version={version}
                isOnMajority={versions.filter(({ value }) => value === version.value).length > half}
                showsTag={!isReadOnly}
              />
            </th>
          ))}
        </tr>
      </thead>
      {levels.length > 0 && (
        <tbody>
          <tr class="question">
            <th scope="rowgroup" colspan={versions.length + (isNarrow ? 0 : 1)}>
              {isNarrow ? 'Reads get' : 'A read there now gets'}
            </th>
          </tr>
        </tbody>
      )}
      {levels.map((level) => (
        <tbody key={level}>
          {isNarrow && (
            <tr>
              <LevelHeader level={level} span={versions.length} />
            </tr>
          )}
          <tr>
            {!isNarrow && <LevelHeader level={level} span={1} />}
            {readResults[level].map((result, i) => (
              <Cell key={i} result={result} isHighlighted={read?.level === level && read.member === i + 1} />
            ))}
          </tr>
        </tbody>
      ))}
    </table>
  );
}

function LevelHeader({ level, span }: { readonly level: Level; readonly span: number }): JSX.Element {
  return (
    <th class="level" scope={span === 1 ? 'row' : 'rowgroup'} colspan={span}>
      {level} <small>{GUARANTEES[level]}</small>
    </th>
  );
}

/** A button that moves the client to this replica. */
function ReplicaButton({ member }: { readonly member: number }): JSX.Element {
  const isSelected = nextWrite.value.member === member;
  return (
    <button
      type="button"
      class="replica-disc"
      aria-pressed={isSelected}
      aria-label={`${memberName(member)}: write here`}
      onClick={() => (nextWrite.value = { ...nextWrite.value, member })}
    >
      {memberName(member)}
    </button>
  );
}

interface VersionProps {
  readonly version: StoredVersion;
  readonly isOnMajority: boolean;
  readonly showsTag: boolean;
}

function Version({ version, isOnMajority, showsTag }: VersionProps): JSX.Element {
  return (
    <span class={isOnMajority ? 'version saved' : 'version'}>
      <b>x = {version.value}</b>
      {showsTag && (
        <small>
          {version.writtenMs} ms<span class="writer">, {memberName(version.writer)}</span>
        </small>
      )}
    </span>
  );
}

interface CellProps {
  readonly result: ReadResult;
  readonly isHighlighted: boolean;
}

function Cell({ result: { type, value, latencyUs }, isHighlighted }: CellProps): JSX.Element {
  const ms = Math.round(latencyUs / 1_000);
  const detail = type === 'rejected' ? 'refused' : type === 'old' ? 'old' : ms === 0 ? 'at once' : `${ms} ms`;
  return (
    <td class={`answer ${type}${isHighlighted ? ' marked' : ''}`}>
      <b>{value ?? '✕'}</b>
      <small>{detail}</small>
    </td>
  );
}
