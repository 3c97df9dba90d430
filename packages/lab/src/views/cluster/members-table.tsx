/** Presents the cluster diagram as a table, for screen readers. */
import type { JSX } from 'preact';
import { memberStyle } from '../../ring/shapes.ts';
import { memberName, type Scene, type SceneMember, termName } from '../../run/scene.ts';
import { capitalize } from '../capitalize.ts';

function describeRole(member: SceneMember): string {
  if (member.roleLabel !== undefined && member.roleLabel !== '') return member.roleLabel;
  return member.role === 'leader' && !member.hasQuorum ? 'leader without a majority' : memberStyle(member);
}

export function MembersTable({ scene }: { readonly scene: Scene }): JSX.Element {
  return (
    // The wrapper is needed because even a visually hidden table is as wide as its content, which would make a narrow
    // page scroll sideways.
    <div class="unseen">
      <table class="unseen">
        <caption>All replicas</caption>
        <thead>
          <tr>
            <th scope="col">Replica</th>
            <th scope="col">Role</th>
            <th scope="col">{capitalize(termName(scene))}</th>
            <th scope="col">Follows</th>
            <th scope="col">Log</th>
          </tr>
        </thead>
        <tbody>
          {scene.members.map((member) => (
            <tr key={member.id}>
              <th scope="row">{member.name}</th>
              <td>{describeRole(member)}</td>
              <td>{member.term}</td>
              <td>{member.leader === 0 ? 'nobody' : memberName(member.leader)}</td>
              <td>
                {member.log.map(({ text, isCommitted }) => `${text} ${isCommitted ? 'saved' : 'waiting'}`).join(', ') ||
                  'empty'}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
