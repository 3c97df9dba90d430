/** The replicas of a register and the partition between them, laid out for the available width. */
import type { JSX } from 'preact';
import { useSize } from '../../page/size.ts';
import { PartitionStrip, type PartitionStripProps } from './partition-strip.tsx';
import { ReplicaTable, type TableProps } from './replica-table.tsx';

/** Below this width, the names of the consistency levels are placed above their results. */
const NARROW_WIDTH = 600;
const LABEL_COLUMN_WIDTH = 168;
/** Columns narrower than this leave no space between the replicas. */
const TIGHT_COLUMN_WIDTH = 60;

export type ReplicasProps = Omit<TableProps, 'snapshot' | 'isNarrow'> &
  Pick<PartitionStripProps, 'onPartition'> & { readonly snapshot: TableProps['snapshot'] | undefined };

export function Replicas({ snapshot, onPartition, ...tableProps }: ReplicasProps): JSX.Element {
  const { elementRef, size } = useSize();
  const { width, height } = size.value;
  const isNarrow = width < NARROW_WIDTH;
  const labelWidth = isNarrow ? 0 : LABEL_COLUMN_WIDTH;
  const memberCount = snapshot?.versions.length ?? 0;
  const isTight = (width - labelWidth) / memberCount < TIGHT_COLUMN_WIDTH;
  return (
    <div class={`replicas${isNarrow ? ' narrow' : ''}${isTight ? ' tight' : ''}`} ref={elementRef}>
      {snapshot !== undefined && width > 0 && (
        <>
          <PartitionStrip
            leftSideSize={snapshot.leftSideSize}
            memberCount={memberCount}
            startX={labelWidth}
            width={width}
            height={height}
            isTight={isTight}
            {...(onPartition === undefined ? {} : { onPartition })}
          />
          <ReplicaTable {...tableProps} snapshot={snapshot} isNarrow={isNarrow} />
        </>
      )}
    </div>
  );
}
