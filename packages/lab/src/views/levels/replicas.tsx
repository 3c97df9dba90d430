/** The replicas of a register and the partition between them, laid out for the available width. */
import type { JSX } from 'preact';
import { useSize } from '../../page/size.ts';
import { ReplicaTable, type TableProps } from './replica-table.tsx';
import { Water, type WaterProps } from './water.tsx';

/** Below this width, the names of the consistency levels are placed above their results. */
const NARROW_WIDTH = 600;
const LABEL_COLUMN_WIDTH = 168;
/** Columns narrower than this leave no space between the replicas. */
const TIGHT_COLUMN_WIDTH = 60;

export type ReplicasProps = Omit<TableProps, 'moment' | 'isNarrow'> &
  Pick<WaterProps, 'onCut'> & { readonly moment: TableProps['moment'] | undefined };

export function Replicas({ moment, onCut, ...tableProps }: ReplicasProps): JSX.Element {
  const { box, size } = useSize();
  const { width, height } = size.value;
  const isNarrow = width < NARROW_WIDTH;
  const labelWidth = isNarrow ? 0 : LABEL_COLUMN_WIDTH;
  const members = moment?.versions.length ?? 0;
  const isTight = (width - labelWidth) / members < TIGHT_COLUMN_WIDTH;
  return (
    <div class={`replicas${isNarrow ? ' narrow' : ''}${isTight ? ' tight' : ''}`} ref={box}>
      {moment !== undefined && width > 0 && (
        <>
          <Water
            leftCount={moment.leftCount}
            memberCount={members}
            startX={labelWidth}
            width={width}
            height={height}
            isTight={isTight}
            {...(onCut === undefined ? {} : { onCut })}
          />
          <ReplicaTable {...tableProps} moment={moment} isNarrow={isNarrow} />
        </>
      )}
    </div>
  );
}
